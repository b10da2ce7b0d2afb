package io.github.quorate.client;

import com.google.protobuf.ByteString;
import io.github.quorate.client.Options.AclCondition;
import io.github.quorate.client.Options.ChildrenOption;
import io.github.quorate.client.Options.CreateOption;
import io.github.quorate.client.Options.DeleteOption;
import io.github.quorate.client.Options.SetOption;
import io.github.quorate.client.Options.TreeOption;
import io.github.quorate.client.internal.Calls;
import io.github.quorate.client.internal.GrpcFailures;
import io.github.quorate.client.internal.Messages;
import io.github.quorate.client.internal.Rpc;
import io.github.quorate.client.internal.proto.CommonProto;
import io.github.quorate.client.internal.proto.ZnodeProto.CheckAccessRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.CountDescendantsRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.CountDescendantsResponse;
import io.github.quorate.client.internal.proto.ZnodeProto.CreateRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.DeleteRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.DeleteResponse;
import io.github.quorate.client.internal.proto.ZnodeProto.ExistsRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.GetAclRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.GetEphemeralsRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.GetRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.ListChildrenRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.MultiRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.MultiResponse;
import io.github.quorate.client.internal.proto.ZnodeProto.MultiResult;
import io.github.quorate.client.internal.proto.ZnodeProto.SetAclRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.SetDataRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.StreamTreeRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.StreamTreeResponse;
import io.github.quorate.client.internal.proto.ZnodeProto.SyncRequest;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/** Makes the calls of a client or a session. */
record ZnodeCalls(Calls calls) implements AsyncZnodeOperations {

  @Override
  public ZnodeCalls withTimeout(Duration timeout) {
    return new ZnodeCalls(calls.withTimeout(timeout));
  }

  @Override
  public ZnodeCalls withConsistency(Consistency consistency) {
    var value = CommonProto.Consistency.valueOf("CONSISTENCY_" + consistency.name());
    var options = calls.options().toBuilder().setConsistency(value).build();
    return new ZnodeCalls(calls.withOptions(options));
  }

  @Override
  public CompletableFuture<Created> create(
      String path, byte @Nullable [] data, CreateOption... options) {
    var request = CreateRequest.newBuilder().setPath(path);
    if (data != null) {
      request.setData(ByteString.copyFrom(data));
    }
    Options.apply(request, (Object[]) options);
    return calls.call(
        Rpc.CREATE,
        common -> request.setOptions(common).build(),
        reply -> new Created(reply.getPath(), Messages.stat(reply.getStat())));
  }

  @Override
  public CompletableFuture<Znode> get(String path) {
    var request = GetRequest.newBuilder().setPath(path);
    return calls.call(
        Rpc.GET,
        common -> request.setOptions(common).build(),
        reply ->
            new Znode(
                path,
                Messages.data(reply.hasData(), reply.getData()),
                Messages.stat(reply.getStat())));
  }

  @Override
  public CompletableFuture<Optional<Stat>> exists(String path) {
    var request = ExistsRequest.newBuilder().setPath(path);
    return calls.call(
        Rpc.EXISTS,
        common -> request.setOptions(common).build(),
        reply -> reply.hasStat() ? Optional.of(Messages.stat(reply.getStat())) : Optional.empty());
  }

  @Override
  public CompletableFuture<Stat> set(String path, byte @Nullable [] data, SetOption... options) {
    var request = SetDataRequest.newBuilder().setPath(path);
    if (data != null) {
      request.setData(ByteString.copyFrom(data));
    }
    Options.apply(request, (Object[]) options);
    return calls.call(
        Rpc.SET_DATA,
        common -> request.setOptions(common).build(),
        reply -> Messages.stat(reply.getStat()));
  }

  @Override
  public CompletableFuture<Integer> delete(String path, DeleteOption... options) {
    var request = Options.apply(DeleteRequest.newBuilder().setPath(path), (Object[]) options);
    return calls.call(
        Rpc.DELETE, common -> request.setOptions(common).build(), DeleteResponse::getDeleted);
  }

  @Override
  public CompletableFuture<List<Child>> children(String path, ChildrenOption... options) {
    var result = new CompletableFuture<List<Child>>();
    listNextPage(result, new ArrayList<>(), path, options);
    return result;
  }

  private void listNextPage(
      CompletableFuture<List<Child>> result,
      List<Child> listed,
      String path,
      ChildrenOption... options) {
    String last = listed.isEmpty() ? "" : listed.get(listed.size() - 1).name();
    CompletableFuture<ChildPage> next = childPage(path, last, 0, options);
    result.whenComplete((done, failure) -> next.cancel(true));
    next.whenComplete(
        (page, failure) -> {
          if (failure != null) {
            result.completeExceptionally(failure);
            return;
          }
          listed.addAll(page.children());
          if (page.hasMore() && !page.children().isEmpty()) {
            listNextPage(result, listed, path, options);
          } else {
            result.complete(listed);
          }
        });
  }

  @Override
  public CompletableFuture<ChildPage> childPage(
      String path, String after, int limit, ChildrenOption... options) {
    var request = ListChildrenRequest.newBuilder().setPath(path).setAfter(after).setLimit(limit);
    Options.apply(request, (Object[]) options);
    return calls.call(
        Rpc.LIST_CHILDREN,
        common -> request.setOptions(common).build(),
        reply ->
            new ChildPage(
                reply.getChildrenList().stream().map(Messages::child).toList(),
                reply.getMore(),
                Messages.stat(reply.getStat())));
  }

  @Override
  public CompletableFuture<List<TreeNode>> tree(String path, TreeOption... options) {
    boolean hasZxid = Options.setsField("at_zxid", (Object[]) options);
    boolean hasTime = Options.setsField("at_time_ms", (Object[]) options);
    if (hasZxid && hasTime) {
      throw new IllegalArgumentException("a tree has one point in the past: pass atZxid or atTime");
    }
    var request = Options.apply(StreamTreeRequest.newBuilder().setPath(path), (Object[]) options);
    Function<CommonProto.RequestOptions, StreamTreeRequest> withOptions =
        common -> request.setOptions(common).build();
    if (hasZxid || hasTime) {
      return calls.collect(Rpc.STREAM_TREE, withOptions, ZnodeCalls::pastTreeNodes);
    }
    return calls.collect(Rpc.STREAM_TREE, withOptions, ZnodeCalls::treeNodes);
  }

  /** Responses of the past can lack znodes, but a stream without the root has to fail. */
  private static List<TreeNode> pastTreeNodes(List<StreamTreeResponse> replies) {
    List<TreeNode> nodes = treeNodes(replies);
    if (nodes.isEmpty()) {
      throw QuorateException.of(Reason.PROTOCOL, "the server has sent a tree without its root");
    }
    return nodes;
  }

  private static List<TreeNode> treeNodes(List<StreamTreeResponse> replies) {
    return replies.stream()
        .flatMap(reply -> reply.getNodesList().stream())
        .map(Messages::treeNode)
        .toList();
  }

  @Override
  public CompletableFuture<Long> count(String path) {
    var request = CountDescendantsRequest.newBuilder().setPath(path);
    return calls.call(
        Rpc.COUNT,
        common -> request.setOptions(common).build(),
        CountDescendantsResponse::getCount);
  }

  @Override
  public CompletableFuture<ZnodeAcl> acl(String path) {
    var request = GetAclRequest.newBuilder().setPath(path);
    return calls.call(
        Rpc.GET_ACL,
        common -> request.setOptions(common).build(),
        reply ->
            new ZnodeAcl(
                Messages.acl(reply.getAcl().getEntriesList()), Messages.stat(reply.getStat())));
  }

  @Override
  public CompletableFuture<Stat> setAcl(String path, Acl acl, AclCondition... conditions) {
    var request = SetAclRequest.newBuilder().setPath(path).setAcl(Messages.acl(acl));
    Options.apply(request, (Object[]) conditions);
    return calls.call(
        Rpc.SET_ACL,
        common -> request.setOptions(common).build(),
        reply -> Messages.stat(reply.getStat()));
  }

  @Override
  public CompletableFuture<Access> access(String path) {
    var request = CheckAccessRequest.newBuilder().setPath(path);
    return calls.call(
        Rpc.CHECK_ACCESS,
        common -> request.setOptions(common).build(),
        reply ->
            new Access(
                Messages.permissions(reply.getPerms()), Messages.acl(reply.getEntriesList())));
  }

  /** Lists the paths of the session's ephemeral znodes that begin with a prefix. */
  CompletableFuture<List<String>> ephemerals(String prefix) {
    var request = GetEphemeralsRequest.newBuilder().setPrefix(prefix);
    return calls.call(
        Rpc.GET_EPHEMERALS,
        common -> request.setOptions(common).build(),
        reply -> List.copyOf(reply.getPathsList()));
  }

  @Override
  public CompletableFuture<List<OperationResult>> transaction(Consumer<Transaction> operations) {
    var transaction = new Transaction();
    operations.accept(transaction);
    return multi(transaction, reply -> results(transaction, reply));
  }

  /** Makes a transaction. The future also succeeds if an operation fails. */
  <T> CompletableFuture<T> multi(Transaction transaction, Function<MultiResponse, T> result) {
    var request = MultiRequest.newBuilder().addAllOperations(transaction.operations());
    return calls.call(Rpc.MULTI, common -> request.setOptions(common).build(), result);
  }

  private static List<OperationResult> results(Transaction transaction, MultiResponse reply) {
    List<OperationResult> results = new ArrayList<>();
    for (MultiResult result : reply.getResultsList()) {
      if (result.hasError()) {
        Failure failure = GrpcFailures.ofError(result.getError(), reply.getHeader().getZxid());
        if (failure.reason() != Reason.NOT_APPLIED) {
          throw QuorateException.of(failure);
        }
      } else {
        results.add(result(transaction.path(results.size()), result));
      }
    }
    return results;
  }

  private static OperationResult result(String path, MultiResult result) {
    return switch (result.getResultCase()) {
      case CREATE ->
          new OperationResult(
              result.getCreate().getPath(), Messages.stat(result.getCreate().getStat()));
      case SET_DATA -> new OperationResult(path, Messages.stat(result.getSetData().getStat()));
      case SET_ACL -> new OperationResult(path, Messages.stat(result.getSetAcl().getStat()));
      default -> new OperationResult(path, null);
    };
  }

  @Override
  public CompletableFuture<Long> sync() {
    return calls.call(
        Rpc.SYNC,
        common -> SyncRequest.newBuilder().setOptions(common).build(),
        reply -> reply.getHeader().getZxid());
  }
}
