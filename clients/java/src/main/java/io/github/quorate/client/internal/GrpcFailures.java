package io.github.quorate.client.internal;

import com.google.protobuf.Any;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import com.google.rpc.ErrorInfo;
import com.google.rpc.RetryInfo;
import io.github.quorate.client.Failure;
import io.github.quorate.client.Reason;
import io.github.quorate.client.internal.proto.CommonProto;
import io.github.quorate.client.internal.proto.CommonProto.ReplyHeader;
import io.github.quorate.client.internal.proto.SessionProto.ChannelReply;
import io.grpc.Status;
import io.grpc.protobuf.StatusProto;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** Converts gRPC statuses, which come from servers, from proxies and from the gRPC library. */
public final class GrpcFailures {
  /** Domain of the servers' reasons in {@link ErrorInfo}. */
  private static final String DOMAIN = "quorate";

  private static final String REASON_PREFIX = "ERROR_REASON_";

  /**
   * The range of {@code retry_after_ms} in the API. A longer delay is malformed, and would stop a
   * watch forever.
   */
  private static final long RETRY_AFTER_MAX_MS = 0xffff_ffffL;

  static {
    // The library with com.google.rpc has no module name, so build tools put it on the class path
    // even if this client is on the module path.
    GrpcFailures.class.getModule().addReads(ClassLoader.getSystemClassLoader().getUnnamedModule());
  }

  private GrpcFailures() {}

  /** Returns the failure of one attempt at a call. */
  static AttemptFailure ofStatus(Throwable cause) {
    if (Unexpected.findError(cause).isPresent()) {
      return new AttemptFailure(Unexpected.toException(cause).failure(), null);
    }
    Status status = Status.fromThrowable(cause);
    com.google.rpc.Status details = details(cause);
    ErrorInfo info = detail(details, ErrorInfo.class).orElse(ErrorInfo.getDefaultInstance());
    if (!info.getDomain().equals(DOMAIN)) {
      Reason reason = reasonOfForeignStatus(status.getCode());
      // A busy proxy may have passed the request on. Null: the status does not say.
      Boolean statedMaybeApplied = reason == Reason.THROTTLED ? Boolean.TRUE : null;
      return new AttemptFailure(new Failure(reason, describe(status)), statedMaybeApplied);
    }
    Map<String, String> metadata = info.getMetadataMap();
    Reason known = reason(info.getReason());
    Failure failure =
        new Failure(
            known == null ? nearestReason(status.getCode()) : known,
            describe(status),
            known == null ? info.getReason() : metadata.get("name"),
            metadata.get("path"),
            number(metadata, "zxid"),
            detail(details, RetryInfo.class).map(GrpcFailures::retryDelay).orElse(null),
            /* maybeApplied= */ false);
    String applied = metadata.get("maybe_applied");
    return new AttemptFailure(failure, applied == null ? null : Boolean.valueOf(applied));
  }

  /**
   * Returns a header with only the state in the details of a status: cluster id, timeline id and
   * zxid. Each is 0 if the server sent none.
   */
  static ReplyHeader headerOf(Throwable cause) {
    Map<String, String> metadata =
        infoOfServer(cause).map(ErrorInfo::getMetadataMap).orElse(Map.of());
    return ReplyHeader.newBuilder()
        .setClusterId(number(metadata, "cluster_id"))
        .setTimelineId(number(metadata, "timeline_id"))
        .setZxid(number(metadata, "zxid"))
        .build();
  }

  /** Whether a status is from a server, and not from a proxy or from the gRPC library. */
  static boolean isOfServer(Throwable cause) {
    return infoOfServer(cause).isPresent();
  }

  private static Optional<ErrorInfo> infoOfServer(Throwable cause) {
    return detail(details(cause), ErrorInfo.class).filter(info -> info.getDomain().equals(DOMAIN));
  }

  /** Returns the failure in a reply on a Channel. */
  static AttemptFailure ofReply(ChannelReply reply) {
    CommonProto.Error error = reply.getError();
    return new AttemptFailure(
        ofError(error, reply.getZxid()), error.hasMaybeApplied() ? error.getMaybeApplied() : null);
  }

  /**
   * Returns the failure of a watch, or of an operation in a transaction.
   *
   * @param zxid see {@link Failure#zxid}
   */
  public static Failure ofError(CommonProto.Error error, long zxid) {
    Reason reason = reason(error.getReason().name().replace(REASON_PREFIX, ""));
    return new Failure(
        reason == null ? Reason.PROTOCOL : reason,
        error.getMessage(),
        error.hasName() ? error.getName() : null,
        error.hasPath() ? error.getPath() : null,
        zxid,
        error.hasRetryAfterMs() ? Duration.ofMillis(error.getRetryAfterMs()) : null,
        error.getMaybeApplied());
  }

  /** Returns the details of a status; null if it has none, or malformed ones. */
  private static com.google.rpc.@Nullable Status details(Throwable cause) {
    try {
      return StatusProto.fromThrowable(cause);
    } catch (IllegalArgumentException e) {
      return null;
    }
  }

  private static <M extends Message> Optional<M> detail(
      com.google.rpc.@Nullable Status status, Class<M> type) {
    if (status == null) {
      return Optional.empty();
    }
    for (Any detail : status.getDetailsList()) {
      if (detail.is(type)) {
        try {
          return Optional.of(detail.unpack(type));
        } catch (InvalidProtocolBufferException e) {
          return Optional.empty();
        }
      }
    }
    return Optional.empty();
  }

  /** Returns null if the delay is out of range. */
  private static @Nullable Duration retryDelay(RetryInfo info) {
    var delay = info.getRetryDelay();
    double millis = delay.getSeconds() * 1e3 + delay.getNanos() / 1e6;
    if (millis < 0 || millis > RETRY_AFTER_MAX_MS) {
      return null;
    }
    return Duration.ofSeconds(delay.getSeconds(), delay.getNanos());
  }

  /** Returns a number in the metadata; 0 if it is missing. */
  private static long number(Map<String, String> metadata, String key) {
    String text = metadata.getOrDefault(key, "0");
    try {
      return text.startsWith("0x")
          ? Long.parseUnsignedLong(text.substring(2), 16)
          : Long.parseUnsignedLong(text);
    } catch (NumberFormatException e) {
      return 0;
    }
  }

  /** Returns the reason with this name; null if this client does not know it. */
  private static @Nullable Reason reason(String name) {
    for (Reason reason : Reason.values()) {
      if (reason.name().equals(name)) {
        return reason;
      }
    }
    return null;
  }

  /** Returns the closest known reason for a server's reason that is newer than this client. */
  private static Reason nearestReason(Status.Code code) {
    return switch (code) {
      case INVALID_ARGUMENT -> Reason.BAD_ARGUMENTS;
      case NOT_FOUND -> Reason.NO_NODE;
      case ALREADY_EXISTS -> Reason.NODE_EXISTS;
      case PERMISSION_DENIED -> Reason.NO_AUTH;
      case UNAUTHENTICATED -> Reason.AUTH_FAILED;
      case RESOURCE_EXHAUSTED -> Reason.QUOTA_EXCEEDED;
      case FAILED_PRECONDITION -> Reason.SERVERS_NOT_READY;
      case ABORTED -> Reason.BAD_VERSION;
      case OUT_OF_RANGE -> Reason.ZXID_UNKNOWN;
      case UNIMPLEMENTED -> Reason.UNIMPLEMENTED;
      case DEADLINE_EXCEEDED -> Reason.DEADLINE_EXCEEDED;
      case UNAVAILABLE -> Reason.UNAVAILABLE;
      case DATA_LOSS -> Reason.DIGEST_MISMATCH;
      case INTERNAL, UNKNOWN -> Reason.INTERNAL;
      case OK, CANCELLED -> Reason.PROTOCOL;
    };
  }

  /** Returns the reason for a status of the gRPC library or of a proxy. */
  private static Reason reasonOfForeignStatus(Status.Code code) {
    return switch (code) {
      case INVALID_ARGUMENT -> Reason.BAD_ARGUMENTS;
      case PERMISSION_DENIED -> Reason.NO_AUTH;
      case UNAUTHENTICATED -> Reason.AUTH_FAILED;
      case RESOURCE_EXHAUSTED -> Reason.THROTTLED;
      case OUT_OF_RANGE -> Reason.TOO_LARGE;
      case UNIMPLEMENTED -> Reason.UNIMPLEMENTED;
      case DEADLINE_EXCEEDED, CANCELLED -> Reason.DEADLINE_EXCEEDED;
      case UNAVAILABLE, UNKNOWN, INTERNAL, ABORTED -> Reason.CONNECTION_LOST;
      case OK, NOT_FOUND, ALREADY_EXISTS, FAILED_PRECONDITION, DATA_LOSS -> Reason.PROTOCOL;
    };
  }

  /** Returns the message of a status's innermost cause; without one, that of the status. */
  static String describe(Status status) {
    String message = status.getDescription();
    Throwable cause = status.getCause();
    while (cause != null && cause.getCause() != null) {
      cause = cause.getCause();
    }
    if (cause != null && cause.getMessage() != null) {
      return cause.getMessage();
    }
    return message == null ? status.getCode().name() : message;
  }
}
