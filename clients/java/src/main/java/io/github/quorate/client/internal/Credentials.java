package io.github.quorate.client.internal;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.github.quorate.client.QuorateException;
import io.github.quorate.client.Reason;
import io.grpc.Channel;
import io.grpc.ClientInterceptors;
import io.grpc.Metadata;
import io.grpc.stub.MetadataUtils;
import java.util.Base64;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** What each call sends to authenticate its caller and to choose the tenant. */
public final class Credentials {
  private static final Metadata.Key<String> AUTHORIZATION = key("authorization");
  private static final Metadata.Key<String> TENANT = key("quorate-tenant");

  private final String scheme;
  private final @Nullable TokenSource tokens;
  private final @Nullable String tenant;

  /** Result of the last thread that {@link #awaitThread} started; null before the first. */
  private @Nullable CompletableFuture<Boolean> replacement;

  public Credentials(@Nullable Supplier<String> token, @Nullable String tenant) {
    this.scheme = token instanceof Password ? "Basic " : "Bearer ";
    this.tokens =
        token == null ? null : new TokenSource(token, System::nanoTime, Credentials::startThread);
    this.tenant = tenant == null ? null : checkTenant(tenant);
  }

  /** {@code NAME:PASSWORD} in the place of a token that never changes (RFC 7617). */
  public static final class Password implements Supplier<String> {
    private final String encoded;

    public Password(String text) {
      encoded = Base64.getEncoder().encodeToString(text.getBytes(UTF_8));
    }

    @Override
    public String get() {
      return encoded;
    }
  }

  /** Returns the name if a header can carry it. */
  public static String checkTenant(String name) {
    if (!name.matches("[!-~]+")) {
      throw new IllegalArgumentException("\"" + name + "\" is not the name of a tenant");
    }
    return name;
  }

  private static void startThread(Runnable task) {
    var thread = new Thread(task, "quorate-token");
    thread.setDaemon(true);
    thread.start();
  }

  private static Metadata.Key<String> key(String name) {
    return Metadata.Key.of(name, Metadata.ASCII_STRING_MARSHALLER);
  }

  /** Returns the present token; null for a client without tokens. */
  @Nullable Token token() {
    return tokens == null ? null : tokens.current();
  }

  /** Whether {@link #token} returns without a call of the token function. */
  boolean isReady() {
    return tokens == null || tokens.hasOther(null);
  }

  /** Calls the token function, unless there is already another token than the rejected one. */
  void replace(@Nullable Token rejected) {
    if (tokens != null && rejected != null) {
      tokens.tryReplace(rejected);
    }
  }

  /**
   * Waits for another token than the rejected one, or for the first token if {@code rejected} is
   * null. The result is false if the token function returns the rejected token again. All callers
   * wait for the same thread, since the function can block for ever.
   *
   * @param executor completes the future, because callbacks can block
   */
  CompletableFuture<Boolean> awaitOtherToken(@Nullable Token rejected, Executor executor) {
    // A running thread can have called the function before the server rejected the token. If the
    // result is the rejected token, the next thread decides.
    boolean isEarlierThread = isThreadRunning();
    return awaitThread(rejected, executor)
        .thenCompose(
            hasOther ->
                hasOther || !isEarlierThread
                    ? CompletableFuture.completedFuture(hasOther)
                    : awaitThread(rejected, executor));
  }

  private synchronized boolean isThreadRunning() {
    return replacement != null && !replacement.isDone();
  }

  /** Waits for the running thread, or starts one. */
  private CompletableFuture<Boolean> awaitThread(@Nullable Token rejected, Executor executor) {
    TokenSource source = tokens;
    if (source == null || source.hasOther(rejected)) {
      return CompletableFuture.completedFuture(true);
    }
    synchronized (this) {
      if (replacement == null || replacement.isDone()) {
        replacement =
            CompletableFuture.supplyAsync(
                () -> source.tryReplace(rejected), Credentials::startThread);
      }
      return replacement
          .whenCompleteAsync((isReplaced, failure) -> {}, executor)
          .thenApply(isReplaced -> source.hasOther(rejected));
    }
  }

  /** Returns the connection's channel, which adds the token and the tenant to each call. */
  Channel authorize(Connection connection, @Nullable Token token) {
    var headers = new Metadata();
    if (token != null) {
      if (connection.address().isExposed()) {
        throw QuorateException.of(
            Reason.AUTH_FAILED,
            "a password or token is not sent to %s without TLS: write https:// before the address"
                .formatted(connection.address()));
      }
      headers.put(AUTHORIZATION, scheme + token.text());
    }
    if (tenant != null) {
      headers.put(TENANT, tenant);
    }
    return headers.keys().isEmpty()
        ? connection.channel()
        : ClientInterceptors.intercept(
            connection.channel(), MetadataUtils.newAttachHeadersInterceptor(headers));
  }
}
