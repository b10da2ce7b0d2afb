package io.github.quorate.client;

import io.github.quorate.client.Options.AclCondition;
import io.github.quorate.client.Options.ChildrenOption;
import io.github.quorate.client.Options.CreateOption;
import io.github.quorate.client.Options.DeleteOption;
import io.github.quorate.client.Options.SetOption;
import io.github.quorate.client.Options.TreeOption;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;

/**
 * The calls on znodes, which {@link QuorateClient} and {@link Session} offer.
 *
 * <p>Each call returns when it has taken effect, or throws a {@link QuorateException}. If a server
 * fails, the client connects to another one, and sends the call again if that is harmless. An
 * interrupt of the waiting thread cancels the call, which then fails with {@link Reason#CLOSED}.
 */
public interface ZnodeOperations {
  /** Returns the same calls as futures. */
  AsyncZnodeOperations async();

  /** Returns the same calls with another time limit. Default: 10 s. */
  default ZnodeOperations withTimeout(Duration timeout) {
    return new ZnodeView(async().withTimeout(timeout));
  }

  /** Returns the same calls with another consistency of reads. */
  default ZnodeOperations withConsistency(Consistency consistency) {
    return new ZnodeView(async().withConsistency(consistency));
  }

  /**
   * Creates a znode.
   *
   * @param data can be null. By default, servers accept up to 1,048,487 bytes
   * @throws NodeExistsException if the path has a znode
   */
  default Created create(String path, byte @Nullable [] data, CreateOption... options) {
    return Blocking.await(awaited().create(path, data, options));
  }

  /** Creates a znode with text, in UTF-8. */
  default Created create(String path, String text, CreateOption... options) {
    return Blocking.await(awaited().create(path, text, options));
  }

  /**
   * Reads the data and the metadata of a znode.
   *
   * @throws NoNodeException if the znode does not exist
   */
  default Znode get(String path) {
    return Blocking.await(awaited().get(path));
  }

  /** Reads the metadata of a znode, if it exists. */
  default Optional<Stat> exists(String path) {
    return Blocking.await(awaited().exists(path));
  }

  /**
   * Replaces the data of a znode. Returns its new metadata.
   *
   * @throws BadVersionException if a condition in the options does not hold
   */
  default Stat set(String path, byte @Nullable [] data, SetOption... options) {
    return Blocking.await(awaited().set(path, data, options));
  }

  /** Replaces the data of a znode by text, in UTF-8. */
  default Stat set(String path, String text, SetOption... options) {
    return Blocking.await(awaited().set(path, text, options));
  }

  /**
   * Deletes a znode. Returns the number of deleted znodes.
   *
   * @throws NotEmptyException if the znode has children; see {@link Options#withDescendants()}
   */
  default int delete(String path, DeleteOption... options) {
    return Blocking.await(awaited().delete(path, options));
  }

  /**
   * Lists the children of a znode, page by page. The list has all children that exist during the
   * whole call.
   */
  default List<Child> children(String path, ChildrenOption... options) {
    return Blocking.await(awaited().children(path, options));
  }

  /**
   * Lists a page of children, from one state.
   *
   * @param after the last name of the previous page; empty for the first page
   * @param limit maximum number of children; 0 for the upper limit, 10,000
   */
  default ChildPage childPage(String path, String after, int limit, ChildrenOption... options) {
    return Blocking.await(awaited().childPage(path, after, limit, options));
  }

  /**
   * Reads a znode and its descendants from one state, parents first. With {@link Options#atZxid} or
   * {@link Options#atTime}, that is a state of the past.
   *
   * @throws IllegalArgumentException if the options name both a zxid and a time
   */
  default List<TreeNode> tree(String path, TreeOption... options) {
    return Blocking.await(awaited().tree(path, options));
  }

  /** Counts the descendants of a znode. */
  default long count(String path) {
    return Blocking.await(awaited().count(path));
  }

  /** Reads the ACL of a znode. */
  default ZnodeAcl acl(String path) {
    return Blocking.await(awaited().acl(path));
  }

  /** Replaces the ACL of a znode. Returns its new metadata. */
  default Stat setAcl(String path, Acl acl, AclCondition... conditions) {
    return Blocking.await(awaited().setAcl(path, acl, conditions));
  }

  /** Reads what the caller may do with a znode. */
  default Access access(String path) {
    return Blocking.await(awaited().access(path));
  }

  /**
   * Makes up to 4,096 changes in one transaction: all or none.
   *
   * <pre>{@code
   * client.transaction(t -> t.check("/limit", ifVersion(1)).create("/color", "red"));
   * }</pre>
   *
   * @param operations adds the operations
   * @return a result for each operation, in order
   * @throws QuorateException the failure of the operation that failed
   */
  default List<OperationResult> transaction(Consumer<Transaction> operations) {
    return Blocking.await(awaited().transaction(operations));
  }

  /**
   * Waits until the server has applied everything that was written before the call. Returns the
   * zxid of its state.
   */
  default long sync() {
    return Blocking.await(awaited().sync());
  }

  /**
   * Replaces the text of a znode by the result of a function. If another client changes the znode
   * meanwhile, the function is called again with the new text, so no change is lost.
   *
   * @param change gets the text; null if the znode does not exist, which is then created
   * @return the new text
   */
  default String update(String path, UnaryOperator<@Nullable String> change) {
    return new Update(this, path).run(change);
  }

  /** Returns the calls for a thread that only waits for them, which saves a hand-off. */
  private AsyncZnodeOperations awaited() {
    AsyncZnodeOperations operations = async();
    return operations instanceof ZnodeCalls own
        ? new ZnodeCalls(own.calls().blocking())
        : operations;
  }
}
