package io.github.quorate.client.internal;

import com.google.protobuf.Message;
import io.github.quorate.client.internal.proto.CommonProto.ReplyHeader;
import io.github.quorate.client.internal.proto.LockProto.AcquireRequest;
import io.github.quorate.client.internal.proto.LockProto.AcquireResponse;
import io.github.quorate.client.internal.proto.LockProto.ObserveRequest;
import io.github.quorate.client.internal.proto.LockProto.ObserveResponse;
import io.github.quorate.client.internal.proto.LockProto.ReleaseRequest;
import io.github.quorate.client.internal.proto.LockProto.ReleaseResponse;
import io.github.quorate.client.internal.proto.LockServiceGrpc;
import io.github.quorate.client.internal.proto.SessionProto.ChannelOperation;
import io.github.quorate.client.internal.proto.SessionProto.ChannelReply;
import io.github.quorate.client.internal.proto.SessionProto.ChannelReply.ResultCase;
import io.github.quorate.client.internal.proto.SessionProto.CloseRequest;
import io.github.quorate.client.internal.proto.SessionProto.CloseResponse;
import io.github.quorate.client.internal.proto.SessionProto.EndSessionRequest;
import io.github.quorate.client.internal.proto.SessionProto.EndSessionResponse;
import io.github.quorate.client.internal.proto.SessionProto.KeepAliveRequest;
import io.github.quorate.client.internal.proto.SessionProto.KeepAliveResponse;
import io.github.quorate.client.internal.proto.SessionProto.ListSessionsRequest;
import io.github.quorate.client.internal.proto.SessionProto.ListSessionsResponse;
import io.github.quorate.client.internal.proto.SessionProto.OpenRequest;
import io.github.quorate.client.internal.proto.SessionProto.OpenResponse;
import io.github.quorate.client.internal.proto.SessionProto.TouchRequest;
import io.github.quorate.client.internal.proto.SessionProto.TouchResponse;
import io.github.quorate.client.internal.proto.SessionServiceGrpc;
import io.github.quorate.client.internal.proto.ZnodeProto.CheckAccessRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.CheckAccessResponse;
import io.github.quorate.client.internal.proto.ZnodeProto.CountDescendantsRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.CountDescendantsResponse;
import io.github.quorate.client.internal.proto.ZnodeProto.CreateRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.CreateResponse;
import io.github.quorate.client.internal.proto.ZnodeProto.DeleteRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.DeleteResponse;
import io.github.quorate.client.internal.proto.ZnodeProto.ExistsRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.ExistsResponse;
import io.github.quorate.client.internal.proto.ZnodeProto.GetAclRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.GetAclResponse;
import io.github.quorate.client.internal.proto.ZnodeProto.GetEphemeralsRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.GetEphemeralsResponse;
import io.github.quorate.client.internal.proto.ZnodeProto.GetRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.GetResponse;
import io.github.quorate.client.internal.proto.ZnodeProto.ListChildrenRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.ListChildrenResponse;
import io.github.quorate.client.internal.proto.ZnodeProto.MultiReadRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.MultiReadResponse;
import io.github.quorate.client.internal.proto.ZnodeProto.MultiRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.MultiResponse;
import io.github.quorate.client.internal.proto.ZnodeProto.SetAclRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.SetAclResponse;
import io.github.quorate.client.internal.proto.ZnodeProto.SetDataRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.SetDataResponse;
import io.github.quorate.client.internal.proto.ZnodeProto.StreamTreeRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.StreamTreeResponse;
import io.github.quorate.client.internal.proto.ZnodeProto.SyncRequest;
import io.github.quorate.client.internal.proto.ZnodeProto.SyncResponse;
import io.github.quorate.client.internal.proto.ZnodeServiceGrpc;
import io.grpc.MethodDescriptor;
import java.util.Objects;
import java.util.function.BiConsumer;
import java.util.function.BiFunction;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * A kind of call: an RPC with a single request, and the same as an operation of a Channel.
 *
 * @param header returns the header of a response
 * @param channelForm null if Channels do not have the operation
 */
public record Rpc<Q extends Message, R>(
    MethodDescriptor<Q, R> method,
    Kind kind,
    Function<R, ReplyHeader> header,
    @Nullable ChannelForm<Q, R> channelForm) {

  /**
   * How a Channel carries a call.
   *
   * @param response returns the response in a reply, with the header that it lacks there
   */
  record ChannelForm<Q, R>(
      BiConsumer<ChannelOperation.Builder, Q> setRequest,
      ResultCase resultCase,
      BiFunction<ChannelReply, ReplyHeader, R> response) {}

  /** Decides whether a call can be sent twice. */
  public enum Kind {
    /** Harmless to repeat. */
    READ,
    /** Only harmless to repeat with a request id. */
    WRITE,
    /**
     * Harmless to repeat: a second session that nothing keeps alive expires, and closing a session
     * or releasing a lock twice has no effect.
     */
    SESSION,
    /** Harmless to repeat, and without options. */
    KEEP_ALIVE
  }

  public static final Rpc<GetRequest, GetResponse> GET =
      new Rpc<>(
          ZnodeServiceGrpc.getGetMethod(),
          Kind.READ,
          GetResponse::getHeader,
          new ChannelForm<>(
              ChannelOperation.Builder::setGet,
              ResultCase.GET,
              (reply, header) -> reply.getGet().toBuilder().setHeader(header).build()));

  public static final Rpc<ExistsRequest, ExistsResponse> EXISTS =
      new Rpc<>(
          ZnodeServiceGrpc.getExistsMethod(),
          Kind.READ,
          ExistsResponse::getHeader,
          new ChannelForm<>(
              ChannelOperation.Builder::setExists,
              ResultCase.EXISTS,
              (reply, header) -> reply.getExists().toBuilder().setHeader(header).build()));

  public static final Rpc<ListChildrenRequest, ListChildrenResponse> LIST_CHILDREN =
      new Rpc<>(
          ZnodeServiceGrpc.getListChildrenMethod(),
          Kind.READ,
          ListChildrenResponse::getHeader,
          new ChannelForm<>(
              ChannelOperation.Builder::setListChildren,
              ResultCase.LIST_CHILDREN,
              (reply, header) -> reply.getListChildren().toBuilder().setHeader(header).build()));

  public static final Rpc<GetAclRequest, GetAclResponse> GET_ACL =
      new Rpc<>(
          ZnodeServiceGrpc.getGetAclMethod(),
          Kind.READ,
          GetAclResponse::getHeader,
          new ChannelForm<>(
              ChannelOperation.Builder::setGetAcl,
              ResultCase.GET_ACL,
              (reply, header) -> reply.getGetAcl().toBuilder().setHeader(header).build()));

  public static final Rpc<CheckAccessRequest, CheckAccessResponse> CHECK_ACCESS =
      new Rpc<>(
          ZnodeServiceGrpc.getCheckAccessMethod(),
          Kind.READ,
          CheckAccessResponse::getHeader,
          new ChannelForm<>(
              ChannelOperation.Builder::setCheckAccess,
              ResultCase.CHECK_ACCESS,
              (reply, header) -> reply.getCheckAccess().toBuilder().setHeader(header).build()));

  public static final Rpc<CountDescendantsRequest, CountDescendantsResponse> COUNT =
      new Rpc<>(
          ZnodeServiceGrpc.getCountDescendantsMethod(),
          Kind.READ,
          CountDescendantsResponse::getHeader,
          new ChannelForm<>(
              ChannelOperation.Builder::setCountDescendants,
              ResultCase.COUNT_DESCENDANTS,
              (reply, header) ->
                  reply.getCountDescendants().toBuilder().setHeader(header).build()));

  public static final Rpc<GetEphemeralsRequest, GetEphemeralsResponse> GET_EPHEMERALS =
      new Rpc<>(
          ZnodeServiceGrpc.getGetEphemeralsMethod(),
          Kind.READ,
          GetEphemeralsResponse::getHeader,
          new ChannelForm<>(
              ChannelOperation.Builder::setGetEphemerals,
              ResultCase.GET_EPHEMERALS,
              (reply, header) -> reply.getGetEphemerals().toBuilder().setHeader(header).build()));

  public static final Rpc<MultiReadRequest, MultiReadResponse> MULTI_READ =
      new Rpc<>(
          ZnodeServiceGrpc.getMultiReadMethod(),
          Kind.READ,
          MultiReadResponse::getHeader,
          new ChannelForm<>(
              ChannelOperation.Builder::setMultiRead,
              ResultCase.MULTI_READ,
              (reply, header) -> reply.getMultiRead().toBuilder().setHeader(header).build()));

  public static final Rpc<StreamTreeRequest, StreamTreeResponse> STREAM_TREE =
      new Rpc<>(
          ZnodeServiceGrpc.getStreamTreeMethod(),
          Kind.READ,
          StreamTreeResponse::getHeader,
          /* channelForm= */ null);

  public static final Rpc<SyncRequest, SyncResponse> SYNC =
      new Rpc<>(
          ZnodeServiceGrpc.getSyncMethod(),
          Kind.READ,
          SyncResponse::getHeader,
          new ChannelForm<>(
              ChannelOperation.Builder::setSync,
              ResultCase.SYNC,
              (reply, header) -> reply.getSync().toBuilder().setHeader(header).build()));

  public static final Rpc<CreateRequest, CreateResponse> CREATE =
      new Rpc<>(
          ZnodeServiceGrpc.getCreateMethod(),
          Kind.WRITE,
          CreateResponse::getHeader,
          new ChannelForm<>(
              ChannelOperation.Builder::setCreate,
              ResultCase.CREATE,
              (reply, header) -> reply.getCreate().toBuilder().setHeader(header).build()));

  public static final Rpc<SetDataRequest, SetDataResponse> SET_DATA =
      new Rpc<>(
          ZnodeServiceGrpc.getSetDataMethod(),
          Kind.WRITE,
          SetDataResponse::getHeader,
          new ChannelForm<>(
              ChannelOperation.Builder::setSetData,
              ResultCase.SET_DATA,
              (reply, header) -> reply.getSetData().toBuilder().setHeader(header).build()));

  public static final Rpc<DeleteRequest, DeleteResponse> DELETE =
      new Rpc<>(
          ZnodeServiceGrpc.getDeleteMethod(),
          Kind.WRITE,
          DeleteResponse::getHeader,
          new ChannelForm<>(
              ChannelOperation.Builder::setDelete,
              ResultCase.DELETE,
              (reply, header) -> reply.getDelete().toBuilder().setHeader(header).build()));

  public static final Rpc<SetAclRequest, SetAclResponse> SET_ACL =
      new Rpc<>(
          ZnodeServiceGrpc.getSetAclMethod(),
          Kind.WRITE,
          SetAclResponse::getHeader,
          new ChannelForm<>(
              ChannelOperation.Builder::setSetAcl,
              ResultCase.SET_ACL,
              (reply, header) -> reply.getSetAcl().toBuilder().setHeader(header).build()));

  public static final Rpc<MultiRequest, MultiResponse> MULTI =
      new Rpc<>(
          ZnodeServiceGrpc.getMultiMethod(),
          Kind.WRITE,
          MultiResponse::getHeader,
          new ChannelForm<>(
              ChannelOperation.Builder::setMulti,
              ResultCase.MULTI,
              (reply, header) -> reply.getMulti().toBuilder().setHeader(header).build()));

  public static final Rpc<OpenRequest, OpenResponse> OPEN =
      new Rpc<>(
          SessionServiceGrpc.getOpenMethod(),
          Kind.SESSION,
          OpenResponse::getHeader,
          new ChannelForm<>(
              ChannelOperation.Builder::setOpen,
              ResultCase.OPEN,
              (reply, header) -> reply.getOpen().toBuilder().setHeader(header).build()));

  public static final Rpc<CloseRequest, CloseResponse> CLOSE =
      new Rpc<>(
          SessionServiceGrpc.getCloseMethod(),
          Kind.SESSION,
          CloseResponse::getHeader,
          new ChannelForm<>(
              ChannelOperation.Builder::setClose,
              ResultCase.CLOSE,
              (reply, header) -> reply.getClose().toBuilder().setHeader(header).build()));

  public static final Rpc<ListSessionsRequest, ListSessionsResponse> LIST_SESSIONS =
      new Rpc<>(
          SessionServiceGrpc.getListSessionsMethod(),
          Kind.READ,
          ListSessionsResponse::getHeader,
          /* channelForm= */ null);

  public static final Rpc<EndSessionRequest, EndSessionResponse> END_SESSION =
      new Rpc<>(
          SessionServiceGrpc.getEndSessionMethod(),
          Kind.SESSION,
          EndSessionResponse::getHeader,
          /* channelForm= */ null);

  /** A single keep-alive. */
  public static final Rpc<KeepAliveRequest, KeepAliveResponse> KEEP_ALIVE =
      new Rpc<>(
          SessionServiceGrpc.getKeepAliveMethod(),
          Kind.KEEP_ALIVE,
          KeepAliveResponse::getHeader,
          new ChannelForm<>(
              ChannelOperation.Builder::setKeepAlive,
              ResultCase.KEEP_ALIVE,
              (reply, header) -> reply.getKeepAlive().toBuilder().setHeader(header).build()));

  /** A single keep-alive that needs no Channel. */
  static final Rpc<TouchRequest, TouchResponse> TOUCH =
      new Rpc<>(
          SessionServiceGrpc.getTouchMethod(),
          Kind.KEEP_ALIVE,
          TouchResponse::getHeader,
          /* channelForm= */ null);

  public static final Rpc<AcquireRequest, AcquireResponse> ACQUIRE =
      new Rpc<>(
          LockServiceGrpc.getAcquireMethod(),
          Kind.WRITE,
          AcquireResponse::getHeader,
          /* channelForm= */ null);

  public static final Rpc<ObserveRequest, ObserveResponse> OBSERVE =
      new Rpc<>(
          LockServiceGrpc.getObserveMethod(),
          Kind.READ,
          ObserveResponse::getHeader,
          /* channelForm= */ null);

  public static final Rpc<ReleaseRequest, ReleaseResponse> RELEASE =
      new Rpc<>(
          LockServiceGrpc.getReleaseMethod(),
          Kind.SESSION,
          ReleaseResponse::getHeader,
          /* channelForm= */ null);

  ChannelForm<Q, R> requireChannelForm() {
    return Objects.requireNonNull(channelForm, "Channels do not have this operation");
  }
}
