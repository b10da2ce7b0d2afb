package io.github.quorate.client;

import com.google.protobuf.Message;
import io.github.quorate.client.internal.Messages;
import io.github.quorate.client.internal.proto.WatchProto.EventType;
import io.github.quorate.client.internal.proto.WatchProto.WatchKind;
import java.time.Duration;
import java.time.Instant;
import java.util.Map;
import java.util.stream.Stream;

/**
 * Options of calls, to be imported with {@code import static io.github.quorate.client.Options.*}.
 * The type of an option tells which calls accept it.
 */
public final class Options {
  private Options() {}

  /** An option of {@link ZnodeOperations#create}. */
  public sealed interface CreateOption {}

  /** An option of {@link ZnodeOperations#set}. */
  public sealed interface SetOption {}

  /** An option of {@link ZnodeOperations#delete}. */
  public sealed interface DeleteOption {}

  /** An option of {@link ZnodeOperations#children}. */
  public sealed interface ChildrenOption {}

  /** An option of {@link ZnodeOperations#tree}. */
  public sealed interface TreeOption {}

  /** An option of {@link QuorateClient#watch}. */
  public sealed interface WatchOption {}

  /** A precondition of a write. */
  public sealed interface Condition extends SetOption, DeleteOption {}

  /** A precondition of {@link ZnodeOperations#setAcl}. */
  public sealed interface AclCondition {}

  /** The ACL of a new znode. */
  public sealed interface AclOption extends CreateOption, SetOption {}

  /** Includes data in results. */
  public sealed interface DataOption extends ChildrenOption, TreeOption, WatchOption {}

  /** An option of any kind: the fields that it sets in the message of a request. */
  record RequestFields(Map<String, Object> values)
      implements AclOption, Condition, AclCondition, DataOption {

    static RequestFields of(String name, Object value) {
      return new RequestFields(Map.of(name, value));
    }
  }

  /** Sets the fields of options in a request. */
  static <B extends Message.Builder> B apply(B request, Object... options) {
    var fields = request.getDescriptorForType();
    for (Object option : options) {
      ((RequestFields) option)
          .values()
          .forEach((name, value) -> request.setField(fields.findFieldByName(name), value));
    }
    return request;
  }

  /** Whether one of the options sets this field of a request. */
  static boolean setsField(String name, Object... options) {
    return Stream.of(options)
        .anyMatch(option -> ((RequestFields) option).values().containsKey(name));
  }

  /** Creates missing ancestors, as persistent znodes with null data. */
  public static CreateOption withParents() {
    return RequestFields.of("create_parents", true);
  }

  /** Sets the kind of a new znode. Default: {@link CreateMode#PERSISTENT}. */
  public static CreateOption mode(CreateMode mode) {
    return RequestFields.of("mode", Messages.mode(mode).getValueDescriptor());
  }

  /** Sets the time to live of a new znode with {@link CreateMode#TTL}. */
  public static CreateOption ttl(Duration ttl) {
    return RequestFields.of("ttl_ms", ttl.toMillis());
  }

  /**
   * Sets the ACL of a new znode. Default: the parent's ACL if the parent is private or in a
   * protected subtree, and otherwise {@link Acl#open()}.
   */
  public static AclOption withAcl(Acl acl) {
    return RequestFields.of("acl", Messages.acl(acl));
  }

  /** Writes only if the data has this version. */
  public static Condition ifVersion(int version) {
    return RequestFields.of("version", version);
  }

  /**
   * Writes only if the data was last changed by the transaction with this zxid. Unlike a version,
   * it never repeats after the znode was deleted and created again.
   */
  public static Condition ifMzxid(long mzxid) {
    return RequestFields.of("mzxid", mzxid);
  }

  /** Writes only if the ACL has this version. */
  public static AclCondition ifAversion(int aversion) {
    return RequestFields.of("aversion", aversion);
  }

  /** Creates the znode if it does not exist. Not together with a condition. */
  public static SetOption orCreate() {
    return RequestFields.of("upsert", true);
  }

  /** Deletes the descendants, too, in the same transaction: at most 10,000 znodes. */
  public static DeleteOption withDescendants() {
    return RequestFields.of("recursive", true);
  }

  /**
   * Does the same as {@link #withDescendants()}, but fails if there are more znodes than this. 0
   * stands for the upper limit, 10,000.
   */
  public static DeleteOption withDescendants(int znodesMax) {
    return new RequestFields(Map.of("recursive", true, "recursive_max", znodesMax));
  }

  /** Includes the data. */
  public static DataOption withData() {
    return RequestFields.of("with_data", true);
  }

  /** Includes the metadata of each child. */
  public static ChildrenOption withStat() {
    return RequestFields.of("with_stat", true);
  }

  /** Includes the ACL of each znode. */
  public static TreeOption withAcls() {
    return RequestFields.of("with_acl", true);
  }

  /** Sets the maximum depth: 0 for the znode only, 1 for the znode and its children. */
  public static TreeOption depth(int levels) {
    return RequestFields.of("depth_max", levels);
  }

  /**
   * Reads the tree as it was after all transactions up to and including this zxid. You get the
   * znodes that you could read then and may read now. Not together with {@link #atTime}.
   *
   * <p>The call fails with {@link NoNodeException} if the znode did not exist then, and with {@link
   * Reason#COMPACTED} if the server's history does not reach back that far.
   */
  public static TreeOption atZxid(long zxid) {
    return RequestFields.of("at_zxid", zxid);
  }

  /**
   * Does the same as {@link #atZxid}, for the last transaction whose time on the leader's clock is
   * not later than this. The time is rounded down to milliseconds.
   */
  public static TreeOption atTime(Instant time) {
    return RequestFields.of("at_time_ms", time.toEpochMilli());
  }

  /** Watches the znode and all its descendants. Default: the znode only. */
  public static WatchOption recursive() {
    return RequestFields.of("kind", WatchKind.WATCH_KIND_RECURSIVE.getValueDescriptor());
  }

  /** Watches creations and deletions of the znode and its children. Default: the znode only. */
  public static WatchOption childrenOnly() {
    return RequestFields.of("kind", WatchKind.WATCH_KIND_CHILDREN.getValueDescriptor());
  }

  /**
   * Begins with the present state, as {@link Event.Type#CREATED} events, then {@link
   * Event.Type#SYNCED}.
   */
  public static WatchOption initial() {
    return RequestFields.of("send_initial", true);
  }

  /** Begins after a known transaction. Default: with the next change. */
  public static WatchOption after(long zxid) {
    return RequestFields.of("start_zxid", zxid);
  }

  /** Includes the data before each change, if the server still has it. */
  public static WatchOption withPreviousData() {
    return RequestFields.of("with_previous_data", true);
  }

  /** Leaves out events of these types: created, changed or deleted. */
  public static WatchOption without(Event.Type... types) {
    return RequestFields.of(
        "exclude",
        Stream.of(types)
            .map(type -> EventType.valueOf("EVENT_TYPE_" + type.name()).getValueDescriptor())
            .toList());
  }
}
