package io.github.quorate.client.internal;

import com.google.protobuf.ByteString;
import io.github.quorate.client.Acl;
import io.github.quorate.client.Child;
import io.github.quorate.client.CreateMode;
import io.github.quorate.client.Event;
import io.github.quorate.client.Leader;
import io.github.quorate.client.Permission;
import io.github.quorate.client.Stat;
import io.github.quorate.client.TreeNode;
import io.github.quorate.client.internal.proto.CommonProto;
import io.github.quorate.client.internal.proto.LockProto;
import io.github.quorate.client.internal.proto.WatchProto;
import io.github.quorate.client.internal.proto.ZnodeProto;
import java.time.Duration;
import java.time.Instant;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/** Converts values between the API and the protocol. */
public final class Messages {
  private Messages() {}

  public static Stat stat(CommonProto.Stat stat) {
    return new Stat(
        stat.getCzxid(),
        stat.getMzxid(),
        stat.getPzxid(),
        Instant.ofEpochMilli(stat.getCtimeMs()),
        Instant.ofEpochMilli(stat.getMtimeMs()),
        stat.getVersion(),
        stat.getCversion(),
        stat.getAversion(),
        stat.getEphemeralOwner(),
        stat.getDataLength(),
        stat.getNumChildren());
  }

  /** Returns the data of a message; null if the message has none. */
  public static byte @Nullable [] data(boolean isPresent, ByteString data) {
    return isPresent ? data.toByteArray() : null;
  }

  public static CommonProto.Acl acl(Acl acl) {
    var message = CommonProto.Acl.newBuilder();
    for (Acl.Entry entry : acl.entries()) {
      message.addEntries(
          CommonProto.AclEntry.newBuilder()
              .setPerms(bits(entry.permissions()))
              .setScheme(entry.scheme())
              .setId(entry.id()));
    }
    return message.build();
  }

  public static Acl acl(List<CommonProto.AclEntry> entries) {
    return new Acl(
        entries.stream()
            .map(
                entry ->
                    new Acl.Entry(permissions(entry.getPerms()), entry.getScheme(), entry.getId()))
            .toList());
  }

  private static int bits(Set<Permission> permissions) {
    return permissions.stream().mapToInt(Messages::bit).sum();
  }

  public static Set<Permission> permissions(int bits) {
    Set<Permission> permissions = EnumSet.allOf(Permission.class);
    permissions.removeIf(permission -> (bits & bit(permission)) == 0);
    return permissions;
  }

  private static int bit(Permission permission) {
    return switch (permission) {
      case READ -> 1;
      case WRITE -> 2;
      case CREATE -> 4;
      case DELETE -> 8;
      case ADMIN -> 16;
    };
  }

  public static CommonProto.CreateMode mode(CreateMode mode) {
    return CommonProto.CreateMode.valueOf("CREATE_MODE_" + mode.name());
  }

  public static Child child(ZnodeProto.Child child) {
    return new Child(
        child.getName(),
        child.hasStat() ? stat(child.getStat()) : null,
        data(child.hasData(), child.getData()));
  }

  public static Leader leader(LockProto.Holder holder) {
    byte[] data = data(holder.hasData(), holder.getData());
    return new Leader(holder.getPath(), data, holder.getToken(), holder.getSessionId());
  }

  public static TreeNode treeNode(ZnodeProto.TreeNode node) {
    return new TreeNode(
        node.getPath(),
        stat(node.getStat()),
        data(node.hasData(), node.getData()),
        node.hasAcl() ? acl(node.getAcl().getEntriesList()) : null,
        mode(node.getMode()),
        Duration.ofMillis(node.getTtlMs()));
  }

  private static CreateMode mode(CommonProto.CreateMode mode) {
    return switch (mode) {
      case CREATE_MODE_PERSISTENT_SEQUENTIAL -> CreateMode.PERSISTENT_SEQUENTIAL;
      case CREATE_MODE_EPHEMERAL -> CreateMode.EPHEMERAL;
      case CREATE_MODE_EPHEMERAL_SEQUENTIAL -> CreateMode.EPHEMERAL_SEQUENTIAL;
      case CREATE_MODE_CONTAINER -> CreateMode.CONTAINER;
      case CREATE_MODE_TTL -> CreateMode.TTL;
      case CREATE_MODE_TTL_SEQUENTIAL -> CreateMode.TTL_SEQUENTIAL;
      case CREATE_MODE_PERSISTENT, CREATE_MODE_UNSPECIFIED, UNRECOGNIZED -> CreateMode.PERSISTENT;
    };
  }

  /** Returns an event of a watch; null if its type is newer than this client. */
  static @Nullable Event event(WatchProto.Event event) {
    Event.Type type =
        switch (event.getType()) {
          case EVENT_TYPE_CREATED -> Event.Type.CREATED;
          case EVENT_TYPE_CHANGED -> Event.Type.CHANGED;
          case EVENT_TYPE_DELETED -> Event.Type.DELETED;
          case EVENT_TYPE_UNSPECIFIED, UNRECOGNIZED -> null;
        };
    if (type == null) {
      return null;
    }
    return new Event(
        type,
        event.getPath(),
        event.getZxid(),
        Integer.toUnsignedLong(event.getIndex()),
        stat(event.getStat()),
        data(event.hasData(), event.getData()),
        data(event.hasPreviousData(), event.getPreviousData()));
  }
}
