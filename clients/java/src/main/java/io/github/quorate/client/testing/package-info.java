/** A server for tests. Only this package needs JUnit 5, which your project has to bring. */
@NullMarked
package io.github.quorate.client.testing;

import org.jspecify.annotations.NullMarked;
