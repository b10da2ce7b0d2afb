package io.github.quorate.client;

import static io.github.quorate.client.Options.mode;
import static io.github.quorate.client.Options.withParents;

import io.github.quorate.client.Options.ChildrenOption;
import io.github.quorate.client.Options.RequestFields;
import java.util.List;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * A znode whose children belong to a recipe. It is created on demand, and is a container: the
 * ensemble deletes it when its last child is gone, unless it has data.
 */
record Directory(AsyncZnodeOperations znodes, String path) {
  /** Null data. Its type selects the overload of {@code create} for bytes. */
  private static final byte @Nullable [] NULL = null;

  /** Returns the directory of a znode. */
  static Directory of(AsyncZnodeOperations znodes, String childPath) {
    int slash = childPath.lastIndexOf('/');
    return new Directory(znodes, slash <= 0 ? "/" : childPath.substring(0, slash));
  }

  String join(String name) {
    return path.endsWith("/") ? path + name : path + "/" + name;
  }

  /** Creates a child, without retries: they could create a second sequential znode. */
  Created create(Limits limits, String name, CreateMode mode) {
    return withDirectory(
        limits,
        /* isRepeatable= */ false,
        () -> limits.await(znodes.create(join(name), NULL, mode(mode))));
  }

  /**
   * Creates a child whose name is not sequential.
   *
   * @throws NodeExistsException also if an earlier attempt, whose reply was lost, has created it
   */
  Created createNamed(Limits limits, String name, byte @Nullable [] data, CreateMode mode) {
    return withDirectory(
        limits,
        /* isRepeatable= */ true,
        () -> limits.retry(() -> znodes.create(join(name), data, mode(mode))));
  }

  private Created withDirectory(Limits limits, boolean isRepeatable, Supplier<Created> creation) {
    while (true) {
      try {
        return creation.get();
      } catch (QuorateException e) {
        boolean isMissing = e.reason() == Reason.NO_PARENT || e.reason() == Reason.NO_NODE;
        if (!isMissing || (e.maybeApplied() && !isRepeatable)) {
          throw e;
        }
      }
      create(limits);
    }
  }

  private void create(Limits limits) {
    try {
      limits.retry(
          () ->
              znodes.create(
                  path,
                  NULL,
                  mode(CreateMode.CONTAINER),
                  withParents(),
                  RequestFields.of("keep_value", true)));
    } catch (NodeExistsException e) {
      // Another client has created it.
    }
  }

  void createIfMissing(Limits limits, String name, CreateMode mode) {
    try {
      createNamed(limits, name, NULL, mode);
    } catch (NodeExistsException e) {
      // An earlier attempt has created it.
    }
  }

  void delete(Limits limits, String name) {
    try {
      limits.retry(() -> znodes.delete(join(name)));
    } catch (NoNodeException e) {
      // An earlier attempt has deleted it.
    }
  }

  /** Lists the children; none if the directory does not exist. */
  List<Child> children(Limits limits, ChildrenOption... options) {
    try {
      return limits.retry(() -> znodes.children(path, options));
    } catch (NoNodeException e) {
      return List.of();
    }
  }
}
