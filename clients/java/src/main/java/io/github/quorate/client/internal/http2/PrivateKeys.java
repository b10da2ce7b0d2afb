package io.github.quorate.client.internal.http2;

import java.io.ByteArrayOutputStream;
import java.security.GeneralSecurityException;
import java.security.KeyFactory;
import java.security.PrivateKey;
import java.security.PublicKey;
import java.security.spec.InvalidKeySpecException;
import java.security.spec.PKCS8EncodedKeySpec;
import java.util.Arrays;

/** Decodes private keys. The JDK reads only PKCS #8, which is a wrapper around PKCS #1 or SEC 1. */
final class PrivateKeys {
  private static final int INTEGER = 0x02;
  private static final int OCTET_STRING = 0x04;
  private static final int SEQUENCE = 0x30;

  /** In the first byte of a length in DER: the other bits count the bytes of the length. */
  private static final int LONG_FORM = 0x80;

  private PrivateKeys() {}

  /** Decodes the key of a certificate, from any of the three forms. */
  static PrivateKey decode(byte[] der, PublicKey certified) throws GeneralSecurityException {
    KeyFactory factory = KeyFactory.getInstance(certified.getAlgorithm());
    try {
      return factory.generatePrivate(new PKCS8EncodedKeySpec(der));
    } catch (InvalidKeySpecException notPkcs8) {
      byte[] version = element(INTEGER, new byte[] {0});
      byte[] wrapped = element(SEQUENCE, version, algorithm(certified), element(OCTET_STRING, der));
      try {
        return factory.generatePrivate(new PKCS8EncodedKeySpec(wrapped));
      } catch (InvalidKeySpecException e) {
        throw new InvalidKeySpecException(
            "the certificate needs an unencrypted " + certified.getAlgorithm() + " key", e);
      }
    }
  }

  /** Returns the first element of a public key, which names the algorithm and the curve. */
  private static byte[] algorithm(PublicKey key) {
    byte[] der = key.getEncoded();
    int start = 2 + Math.max(0, Byte.toUnsignedInt(der[1]) - LONG_FORM);
    // These names are too short for the long form.
    return Arrays.copyOfRange(der, start, start + 2 + Byte.toUnsignedInt(der[start + 1]));
  }

  private static byte[] element(int tag, byte[]... parts) {
    int length = Arrays.stream(parts).mapToInt(part -> part.length).sum();
    var der = new ByteArrayOutputStream();
    der.write(tag);
    if (length > 0xff) {
      der.write(LONG_FORM | 2);
      der.write(length >> 8);
    } else if (length >= LONG_FORM) {
      der.write(LONG_FORM | 1);
    }
    der.write(length);
    Arrays.stream(parts).forEach(der::writeBytes);
    return der.toByteArray();
  }
}
