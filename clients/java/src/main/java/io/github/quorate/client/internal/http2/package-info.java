/**
 * gRPC on HTTP/2 (RFC 9113), for clients only. A caller writes its request to the socket itself.
 * The transports of gRPC pass each request to another thread, and need more processor time than
 * ZooKeeper's client.
 */
@NullMarked
package io.github.quorate.client.internal.http2;

import org.jspecify.annotations.NullMarked;
