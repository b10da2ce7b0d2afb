package io.github.quorate.client;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.github.quorate.client.testing.QuorateServer;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledIfEnvironmentVariable;
import org.junit.jupiter.api.io.TempDir;

class ReadmeIT {
  private static final Path EXAMPLE = Path.of("example/Example.java");
  private static final Path README = Path.of("README.md");
  private static final Path OUTPUT = Path.of("src/test/resources/example.txt");
  private static final Path LIBRARIES = Path.of("target/test.classpath");

  @Test
  void readmeShowsTheExample() throws IOException {
    String shown = "```java\n" + Files.readString(EXAMPLE) + "```";
    assertTrue(Files.readString(README).contains(shown));
  }

  @Test
  void readmeShowsARealTest() throws IOException {
    Matcher shown = Pattern.compile("@RegisterExtension[^`]+").matcher(Files.readString(README));
    assertTrue(shown.find());
    Path test = Path.of("src/test/java/io/github/quorate/client/QuorateServerIT.java");
    assertTrue(Files.readString(test).indent(-2).contains(shown.group()));
  }

  @Test
  @EnabledIfEnvironmentVariable(named = "QUORATE_BIN", matches = ".+")
  void exampleRunsAsItStands() throws IOException, InterruptedException {
    try (var server = new QuorateServer().start()) {
      Outcome outcome = run("java", "--class-path", classPath(), EXAMPLE, server.grpcAddress());
      assertEquals(new Outcome(0, Files.readString(OUTPUT)), outcome);
    }
  }

  @Test
  @EnabledIfEnvironmentVariable(named = "QUORATE_BIN", matches = ".+")
  void exampleRunsAsTheModuleInTheReadme(@TempDir Path directory)
      throws IOException, InterruptedException {
    Matcher declaration = Pattern.compile("module app \\{[^}]*}").matcher(Files.readString(README));
    assertTrue(declaration.find());
    Path module = Files.writeString(directory.resolve("module-info.java"), declaration.group());
    Path source = directory.resolve("Example.java");
    Files.writeString(source, "package app;\n" + Files.readString(EXAMPLE));
    Path classes = directory.resolve("classes");
    String modules = System.getProperty("quorate.jar") + File.pathSeparator + runtimeLibraries();
    assertEquals(
        new Outcome(0, ""), run("javac", "-d", classes, "--module-path", modules, module, source));
    try (var server = new QuorateServer().start()) {
      String all = classes + File.pathSeparator + modules;
      Outcome outcome =
          run("java", "--module-path", all, "--module", "app/app.Example", server.grpcAddress());
      assertEquals(0, outcome.status(), outcome.output());
      assertTrue(outcome.output().endsWith(Files.readString(OUTPUT)), outcome.output());
    }
  }

  @Test
  @EnabledIfEnvironmentVariable(named = "QUORATE_BIN", matches = ".+")
  void exampleRunsBesideAnOlderGrpc() throws IOException, InterruptedException {
    try (var server = new QuorateServer().start()) {
      String libraries = "target/older-grpc/*" + File.pathSeparator + classPath();
      Outcome outcome = run("java", "--class-path", libraries, EXAMPLE, server.grpcAddress());
      assertEquals(new Outcome(0, Files.readString(OUTPUT)), outcome);
    }
  }

  private record Outcome(int status, String output) {}

  /** Runs a program of the JDK. */
  private static Outcome run(String program, Object... arguments)
      throws IOException, InterruptedException {
    List<String> command = new ArrayList<>();
    command.add(Path.of(System.getProperty("java.home"), "bin", program).toString());
    // These programs end before better optimized code would pay off.
    command.add((program.equals("java") ? "" : "-J") + "-XX:TieredStopAtLevel=1");
    if (program.equals("java") && Runtime.version().feature() >= 24) {
      command.add("--sun-misc-unsafe-memory-access=allow");
    }
    Stream.of(arguments).map(Object::toString).forEach(command::add);
    Process process = new ProcessBuilder(command).redirectErrorStream(true).start();
    String output = new String(process.getInputStream().readAllBytes(), UTF_8);
    return new Outcome(process.waitFor(), output);
  }

  private static String classPath() throws IOException {
    return "target/classes" + File.pathSeparator + Files.readString(LIBRARIES);
  }

  /** Returns the libraries without those of the tests, some of which require SLF4J. */
  private static String runtimeLibraries() throws IOException {
    return Stream.of(Files.readString(LIBRARIES).split(File.pathSeparator))
        .filter(
            library -> !library.matches(".*(junit|slf4j-simple|grpc-netty|grpc-core|grpc-util).*"))
        .collect(Collectors.joining(File.pathSeparator));
  }
}
