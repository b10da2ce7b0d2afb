package io.github.quorate.client.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;

import com.google.protobuf.Any;
import com.google.protobuf.ByteString;
import com.google.protobuf.Duration;
import com.google.rpc.ErrorInfo;
import com.google.rpc.RetryInfo;
import io.github.quorate.client.Failure;
import io.github.quorate.client.Reason;
import io.github.quorate.client.internal.proto.CommonProto.ErrorReason;
import io.github.quorate.client.internal.proto.CommonProto.ReplyHeader;
import io.grpc.Metadata;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.protobuf.StatusProto;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;

class GrpcFailuresTest {
  private static AttemptFailure failure(Status.Code code, ErrorInfo info) {
    return GrpcFailures.ofStatus(status(code, info));
  }

  static StatusRuntimeException status(Status.Code code, ErrorInfo info) {
    var status =
        com.google.rpc.Status.newBuilder()
            .setCode(code.value())
            .setMessage("text")
            .addDetails(Any.pack(info))
            .addDetails(
                Any.pack(
                    RetryInfo.newBuilder()
                        .setRetryDelay(Duration.newBuilder().setNanos(5_000_000))
                        .build()));
    return StatusProto.toStatusRuntimeException(status.build());
  }

  static ErrorInfo.Builder info(String reason) {
    return ErrorInfo.newBuilder().setDomain("quorate").setReason(reason);
  }

  @Test
  void detailsOfAStatusAreRead() {
    var info =
        info("UNAVAILABLE")
            .putMetadata("path", "/a")
            .putMetadata("zxid", "0x10")
            .putMetadata("maybe_applied", "false");
    AttemptFailure attempt = failure(Status.Code.UNAVAILABLE, info.build());
    Failure failure = attempt.failure();
    assertEquals(Reason.UNAVAILABLE, failure.reason());
    assertEquals("/a", failure.path());
    assertEquals(16, failure.zxid());
    assertEquals(java.time.Duration.ofMillis(5), failure.retryAfter());
    assertEquals("text", failure.message());
    assertEquals(Boolean.FALSE, attempt.statedMaybeApplied());
  }

  @Test
  void detailsShowTheStateOfTheServer() {
    var info =
        info("ZXID_UNKNOWN")
            .putMetadata("cluster_id", "0xfffffffffffffffe")
            .putMetadata("timeline_id", "0x2")
            .putMetadata("zxid", "0x3");
    var header = ReplyHeader.newBuilder().setClusterId(-2).setTimelineId(2).setZxid(3).build();
    assertEquals(header, GrpcFailures.headerOf(status(Status.Code.OUT_OF_RANGE, info.build())));
    var foreign = status(Status.Code.OUT_OF_RANGE, info.setDomain("example.org").build());
    assertEquals(ReplyHeader.getDefaultInstance(), GrpcFailures.headerOf(foreign));
  }

  private static Failure failureWith(Any first, Any second) {
    var status = com.google.rpc.Status.newBuilder().setCode(Status.Code.UNAVAILABLE.value());
    status.addDetails(first).addDetails(second);
    return GrpcFailures.ofStatus(StatusProto.toStatusRuntimeException(status.build())).failure();
  }

  @Test
  void malformedDetailsAreIgnored() {
    byte[] malformed = {-1};
    var trailers = new Metadata();
    trailers.put(
        Metadata.Key.of("grpc-status-details-bin", Metadata.BINARY_BYTE_MARSHALLER), malformed);
    var refusal = Status.PERMISSION_DENIED.withDescription("text").asRuntimeException(trailers);
    assertEquals(new Failure(Reason.NO_AUTH, "text"), GrpcFailures.ofStatus(refusal).failure());

    Any info = Any.pack(info("UNAVAILABLE").build());
    Any retry = Any.pack(RetryInfo.getDefaultInstance());
    Any badInfo = info.toBuilder().setValue(ByteString.copyFrom(malformed)).build();
    Any badRetry = retry.toBuilder().setValue(ByteString.copyFrom(malformed)).build();
    assertEquals(Reason.CONNECTION_LOST, failureWith(badInfo, retry).reason());
    assertNull(failureWith(info, badRetry).retryAfter());
  }

  @ParameterizedTest
  @CsvSource({"-1, 0", "9223372036854775807, 0", "9223372036854775807, 2000000000"})
  void delayOutOfRangeIsIgnored(long seconds, int nanos) {
    var delay = Duration.newBuilder().setSeconds(seconds).setNanos(nanos);
    Any retry = Any.pack(RetryInfo.newBuilder().setRetryDelay(delay).build());
    assertNull(failureWith(Any.pack(info("UNAVAILABLE").build()), retry).retryAfter());
  }

  @Test
  void statusCodeDecidesAboutUnknownReasons() {
    Failure failure = failure(Status.Code.NOT_FOUND, info("NO_MOON").build()).failure();
    assertEquals(Reason.NO_NODE, failure.reason());
    assertEquals("NO_MOON", failure.name());
  }

  @Test
  void statusWithoutDetailsIsFromAProxyOrTheLibrary() {
    AttemptFailure lost = GrpcFailures.ofStatus(Status.UNAVAILABLE.asRuntimeException());
    assertEquals(Reason.CONNECTION_LOST, lost.reason());
    assertNull(lost.statedMaybeApplied());
    AttemptFailure busy = GrpcFailures.ofStatus(Status.RESOURCE_EXHAUSTED.asRuntimeException());
    assertEquals(Reason.THROTTLED, busy.reason());
    assertEquals(Boolean.TRUE, busy.statedMaybeApplied(), "a proxy may have forwarded the request");
  }

  @ParameterizedTest
  @EnumSource(
      value = ErrorReason.class,
      mode = EnumSource.Mode.EXCLUDE,
      names = {"ERROR_REASON_UNSPECIFIED", "UNRECOGNIZED"})
  void everyReasonOfTheProtocolIsKnown(ErrorReason reason) {
    assertEquals(reason.name(), "ERROR_REASON_" + Reason.valueOf(reason.name().substring(13)));
  }
}
