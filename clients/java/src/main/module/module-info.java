/** The Java client of Quorate. Open, because Protobuf and serializers use reflection. */
open module io.github.quorate.client {
  // An automatic module: programs that require this client can use all automatic modules.
  requires transitive io.grpc;
  requires io.grpc.protobuf;
  requires io.grpc.stub;
  requires com.google.common;
  requires com.google.gson;
  requires com.google.protobuf;
  requires org.slf4j;
  requires static org.jspecify;
  requires static org.junit.jupiter.api;

  exports io.github.quorate.client;
  exports io.github.quorate.client.testing;
}
