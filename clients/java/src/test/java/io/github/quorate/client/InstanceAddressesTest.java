package io.github.quorate.client;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.util.List;
import org.junit.jupiter.api.Test;

class InstanceAddressesTest {
  private static String parse(String data) {
    return InstanceAddresses.parse(data.replace('\'', '"')).toString();
  }

  @Test
  void dataIsAnAddressOrCuratorsJson() {
    assertEquals("a_b.test:80", parse(" grpc://a_b.test:80/\n"));
    assertEquals("[::1]:80", parse("[::1]:80"));
    assertEquals("[::1]:443", parse("{'address': '::1', 'port': null, 'sslPort': 443}"));
    assertEquals("a:1", parse("{'address': '\\u0061', 'port': 1}"));
    String payload = "{'port':3,'enabled':false,'x':['" + "\\'}".repeat(100_000) + "']}";
    assertEquals("a:1", parse("{'port':1,'sslPort':2,'payload':" + payload + ",'address':'a'}"));
  }

  @Test
  void otherDataIsRefused() {
    for (String data :
        List.of(
            "",
            "a",
            "a:0",
            "a:65536",
            "::1",
            "a b:1",
            "{'port':1}",
            "{'address':'a','port':1",
            "{'address':'a','port':1} x",
            "{'address':['a'],'port':1}",
            "{'payload':" + "[".repeat(100_000),
            "{'address':'a','port':1,'enabled':false}")) {
      assertThrows(IllegalArgumentException.class, () -> parse(data), data);
    }
  }
}
