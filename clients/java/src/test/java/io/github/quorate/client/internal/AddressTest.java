package io.github.quorate.client.internal;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class AddressTest {
  @Test
  void nameCanHaveAnUnderscoreWithoutTls() {
    assertTrue(Address.parse("app_quorate_1:7181", false).hasValidHost());
  }

  @Test
  void schemeDecidesAboutTls() {
    assertEquals(new Address("a", 1, false), Address.parse("a:1", false));
    assertEquals(new Address("a", 1, true), Address.parse("a:1", true));
    assertEquals(new Address("a", 1, true), Address.parse("https://a:1", false));
    assertEquals(new Address("a", 1, false), Address.parse("http://a:1/", true));
    assertEquals(new Address("::1", 7181, false), Address.parse("[::1]:7181", false));
  }

  @ParameterizedTest
  @ValueSource(strings = {"", "localhost", ":7181", "localhost:x", "a:0", "a:65536", "ftp://a:1"})
  void malformedAddressesAreRejected(String text) {
    assertThrows(IllegalArgumentException.class, () -> Address.parse(text, false));
  }

  @ParameterizedTest
  @ValueSource(strings = {"a:1,b:1", "a b:1", "a_b:1", "[]:1"})
  void invalidHostsAreRecognized(String text) {
    assertFalse(Address.parse(text, true).hasValidHost());
  }

  @ParameterizedTest
  @ValueSource(strings = {"a-b.example:1", "127.0.0.1:1", "[::1]:1"})
  void validHostsAreRecognized(String text) {
    assertTrue(Address.parse(text, false).hasValidHost());
  }

  @ParameterizedTest
  @ValueSource(strings = {"127.0.0.1:1", "127.9.9.9:1", "[::1]:1", "LocalHost:1", "https://a:1"})
  void loopbackAndTlsAreNotExposed(String text) {
    assertFalse(Address.parse(text, false).isExposed());
  }

  @ParameterizedTest
  @ValueSource(strings = {"a.example:1", "localhost.example:1", "10.0.0.1:1", "[fe80::1]:1"})
  void plainConnectionsToOtherHostsAreExposed(String text) {
    assertTrue(Address.parse(text, false).isExposed());
  }
}
