package io.github.quorate.client.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

class HttpProxyTest {
  private static Optional<HttpProxy> find(Map<String, String> environment) {
    return HttpProxy.find(new Address("server.test", 7181, true), environment);
  }

  @ParameterizedTest
  @CsvSource({
    "proxy.test:3128, proxy.test, 3128,,",
    "HTTP://proxy.test:/, proxy.test, 80,,",
    "http://[::1], [::1], 80,,",
    "http://ann@proxy.test, proxy.test, 80, ann,",
    "http://ann:a+%3A@%@proxy.test:1/, proxy.test, 1, ann, a+:@%",
  })
  void urlIsParsed(String url, String host, int port, String user, String password) {
    assertEquals(
        Optional.of(new HttpProxy(host, port, user, password, "all_proxy")),
        find(Map.of("all_proxy", url, "HTTPS_PROXY", "")));
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "ann:secret@proxy.test:99999",
        "http://ann:secret@proxy.test:8x",
        "HTTPS://ann:secret@proxy.test"
      })
  void unusableUrlIsRefusedAndNotQuoted(String url) {
    var failure = assertThrows(ConnectException.class, () -> find(Map.of("HTTPS_PROXY", url)));
    assertFalse(failure.getMessage().contains("secret"));
  }

  @Test
  void variablesDecide() {
    assertEquals("a", find(Map.of("https_proxy", "a", "ALL_PROXY", "b")).orElseThrow().host());
    assertEquals(Optional.empty(), find(Map.of("ALL_PROXY", "socks5://proxy.test:1080")));
    assertEquals(Optional.empty(), find(Map.of("ALL_PROXY", "a", "no_proxy", "b, server.test")));
  }

  @ParameterizedTest
  @CsvSource({
    "*, a.test, true",
    "'', a.test, false",
    "A.test, b.a.TEST, true",
    ".a.test, a.test, true",
    "a.test, ba.test, false",
    "10.0.0.0/8, 10.1.2.3, true",
    "10.0.0.0/8, 11.1.2.3, false",
    "10.0.0.0/x, 10.0.0.0, false",
    "2.3, 10.1.2.3, false",
    "[::1], 0:0:0:0:0:0:0:1, true",
    "::/0, 10.1.2.3, false",
  })
  void noProxyListsHosts(String list, String host, boolean isListed) {
    assertEquals(isListed, new NoProxyList(list).contains(host));
  }
}
