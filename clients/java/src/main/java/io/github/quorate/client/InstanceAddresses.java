package io.github.quorate.client;

import com.google.gson.JsonObject;
import com.google.gson.JsonParseException;
import com.google.gson.JsonParser;
import com.google.gson.JsonPrimitive;
import io.github.quorate.client.internal.Address;
import io.grpc.EquivalentAddressGroup;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.net.UnknownHostException;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Turns the instances of a service into addresses for gRPC. */
final class InstanceAddresses {
  private static final Logger log = LoggerFactory.getLogger(InstanceAddresses.class);

  private static final Pattern ADDRESS =
      Pattern.compile("(?:[a-zA-Z][\\w+.-]*://)?((?:[\\w.-]+|\\[[\\w:.%]+]):[0-9]+)/?");

  /** The last result, which outlasts a failure of the name service. */
  private Map<Address, EquivalentAddressGroup> known = Map.of();

  /** The reasons, by path. */
  private Map<String, String> skipped = Map.of();

  /** Parses {@code host:port} or Curator's JSON. Errors omit the data, which could be a secret. */
  static Address parse(String data) {
    String text = data.strip();
    Matcher address = ADDRESS.matcher(text.startsWith("{") ? curatorAddress(text) : text);
    if (!address.matches()) {
      throw new IllegalArgumentException("its data is neither host:port nor Curator's JSON");
    }
    return Address.parse(address.group(1), /* encryptedByDefault= */ false);
  }

  private static String curatorAddress(String json) {
    JsonObject instance;
    try {
      instance = JsonParser.parseString(json).getAsJsonObject();
    } catch (JsonParseException e) {
      // Without the cause, whose message quotes the data.
      throw new IllegalArgumentException("its data is not valid JSON");
    }
    if (field(instance, "enabled").equals(Optional.of("false"))) {
      throw new IllegalArgumentException("it is disabled");
    }
    String host = field(instance, "address").orElse("");
    String port = field(instance, "port").or(() -> field(instance, "sslPort")).orElse("");
    return (host.contains(":") && !host.startsWith("[") ? "[" + host + "]" : host) + ":" + port;
  }

  /** Returns nothing for null, an array or an object. */
  private static Optional<String> field(JsonObject object, String name) {
    return object.get(name) instanceof JsonPrimitive value
        ? Optional.of(value.getAsString())
        : Optional.empty();
  }

  /** Can block, because it looks names up. */
  List<EquivalentAddressGroup> resolve(List<Znode> instances) {
    Map<Address, EquivalentAddressGroup> found = new LinkedHashMap<>();
    Map<String, String> reasons = new LinkedHashMap<>();
    for (Znode instance : instances) {
      try {
        found.computeIfAbsent(parse(instance.text()), this::lookUp);
      } catch (IllegalArgumentException e) {
        reasons.put(instance.path(), e.getMessage());
        if (!skipped.containsKey(instance.path())) {
          log.warn("instance skipped path={} error={}", instance.path(), e.getMessage());
        }
      }
    }
    known = found;
    skipped = reasons;
    return found.values().stream().distinct().toList();
  }

  private EquivalentAddressGroup lookUp(Address address) {
    try {
      return new EquivalentAddressGroup(
          Stream.of(InetAddress.getAllByName(address.host()))
              .<SocketAddress>map(ip -> new InetSocketAddress(ip, address.port()))
              .toList());
    } catch (UnknownHostException e) {
      return Optional.ofNullable(known.get(address))
          .orElseThrow(
              () -> new IllegalArgumentException(address.host() + " has no IP address", e));
    }
  }

  /** Returns the end of an error's text; empty if the last result has all instances. */
  String describeSkipped() {
    return skipped.entrySet().stream()
        .findFirst()
        .map(
            first ->
                "; %d skipped, such as %s: %s"
                    .formatted(skipped.size(), first.getKey(), first.getValue()))
        .orElse("");
  }
}
