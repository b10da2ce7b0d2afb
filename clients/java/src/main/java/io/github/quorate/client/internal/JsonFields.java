package io.github.quorate.client.internal;

import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Reads the simple fields of a JSON object, which spares users a dependency. Does not validate. */
public final class JsonFields {
  private static final Pattern TOKEN =
      Pattern.compile("\"((?:[^\"\\\\]++|\\\\.)*+)\"?|[\\w.+-]++|\\S");

  private JsonFields() {}

  /** Omits null, arrays and nested objects, and leaves escapes as they are. */
  public static Map<String, String> of(String json) {
    Map<String, String> fields = new HashMap<>();
    int depth = 0;
    String name = "";
    boolean isValue = false;
    for (Matcher token = TOKEN.matcher(json); token.find(); isValue = token.group().equals(":")) {
      switch (token.group()) {
        case "{", "[" -> depth++;
        case "}", "]" -> depth--;
        case ":", ",", "null" -> {}
        default -> {
          String text = Objects.requireNonNullElse(token.group(1), token.group());
          if (!isValue) {
            name = text;
          } else if (depth == 1) {
            fields.put(name, text);
          }
        }
      }
    }
    return depth == 0 ? fields : Map.of();
  }
}
