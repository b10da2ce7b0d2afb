package io.github.quorate.client.internal.http2;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.net.ProtocolException;
import java.nio.ByteBuffer;
import java.util.HexFormat;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class HpackTest {
  private static Map<String, String> decode(String hex) throws ProtocolException {
    return Hpack.decode(ByteBuffer.wrap(HexFormat.of().parseHex(hex)));
  }

  /** RFC 7541, appendix C.6.1. */
  @Test
  void responseWithHuffmanCodeIsDecoded() throws ProtocolException {
    assertEquals(
        Map.of(
            ":status",
            "302",
            "cache-control",
            "private",
            "date",
            "Mon, 21 Oct 2013 20:13:21 GMT",
            "location",
            "https://www.example.com"),
        decode(
            "488264025885aec3771a4b6196d07abe941054d444a8200595040b8166e082a62d1bff"
                + "6e919d29ad171863c78f0b97c8e9ae82ae43d3"));
  }

  @Test
  void staticTableIsComplete() throws ProtocolException {
    assertEquals(
        Map.of(":status", "200", "content-type", "", "server", "", "www-authenticate", ""),
        decode("20889fb6bd"));
  }

  @ParameterizedTest
  @ValueSource(ints = {0, 126, 127, 128, 254, 255, 256, 20_000})
  void valueOfAnyLengthIsEncoded(int length) throws ProtocolException {
    Map<String, String> headers = Map.of("name", "x".repeat(length));
    assertEquals(headers, Hpack.decode(ByteBuffer.wrap(Hpack.encode(headers))));
  }

  @ParameterizedTest
  @ValueSource(strings = {"80", "be", "ffffffffffff7f", "0184ffffffff"})
  void malformedBlockIsRejected(String hex) {
    assertThrows(ProtocolException.class, () -> decode(hex));
  }
}
