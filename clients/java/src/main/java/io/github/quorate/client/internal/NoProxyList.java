package io.github.quorate.client.internal;

import com.google.common.net.InetAddresses;
import java.math.BigInteger;
import java.util.Locale;
import java.util.regex.Pattern;

/**
 * The hosts in {@code NO_PROXY}: domains with their subdomains, IP addresses, networks such as
 * {@code 10.0.0.0/8}, or {@code *} for all, separated by commas.
 */
record NoProxyList(String text) {
  private static final Pattern SEPARATOR = Pattern.compile("[,\\s]+");

  boolean contains(String host) {
    String name = host.toLowerCase(Locale.ROOT);
    return SEPARATOR
        .splitAsStream(text.toLowerCase(Locale.ROOT))
        .anyMatch(entry -> entry.equals("*") || matches(entry, name));
  }

  private static boolean matches(String entry, String host) {
    if (InetAddresses.isInetAddress(host)) {
      return isInNetwork(entry.replaceAll("[\\[\\]]", ""), host);
    }
    String domain = entry.replaceFirst("^\\*?\\.", "");
    return !domain.isEmpty() && (host.equals(domain) || host.endsWith("." + domain));
  }

  private static boolean isInNetwork(String network, String host) {
    String[] parts = network.split("/", 2);
    boolean hasPrefix = parts.length == 2;
    if (!InetAddresses.isInetAddress(parts[0]) || (hasPrefix && !parts[1].matches("[0-9]{1,3}"))) {
      return false;
    }
    byte[] first = bytes(parts[0]);
    byte[] address = bytes(host);
    int hostBits = hasPrefix ? Byte.SIZE * first.length - Integer.parseInt(parts[1]) : 0;
    BigInteger difference = new BigInteger(1, first).xor(new BigInteger(1, address));
    return first.length == address.length && difference.bitLength() <= hostBits;
  }

  /** Parses an IP address, without the zone that can follow a percent sign. */
  private static byte[] bytes(String address) {
    return InetAddresses.forString(address.replaceFirst("%.*", "")).getAddress();
  }
}
