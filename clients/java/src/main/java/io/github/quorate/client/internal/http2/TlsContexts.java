package io.github.quorate.client.internal.http2;

import static java.nio.charset.StandardCharsets.US_ASCII;

import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.security.GeneralSecurityException;
import java.security.KeyStore;
import java.security.PrivateKey;
import java.security.cert.Certificate;
import java.security.cert.CertificateFactory;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import javax.net.ssl.KeyManager;
import javax.net.ssl.KeyManagerFactory;
import javax.net.ssl.SSLContext;
import javax.net.ssl.TrustManager;
import javax.net.ssl.TrustManagerFactory;
import org.jspecify.annotations.Nullable;

/** Makes the TLS settings of the JDK from certificates and keys in PEM. */
public final class TlsContexts {
  /** For a key store that exists only in memory. */
  private static final char[] NO_PASSWORD = {};

  private TlsContexts() {}

  /**
   * Returns the settings of a client.
   *
   * @param authorities null for those that the system trusts
   * @param chain null if the client has no certificate
   */
  public static SSLContext of(
      byte @Nullable [] authorities, byte @Nullable [] chain, byte @Nullable [] key)
      throws IOException, GeneralSecurityException {
    SSLContext context = SSLContext.getInstance("TLS");
    context.init(
        chain == null || key == null ? null : keyManagers(chain, key),
        authorities == null ? null : trustManagers(authorities),
        null);
    return context;
  }

  private static TrustManager[] trustManagers(byte[] authorities)
      throws IOException, GeneralSecurityException {
    KeyStore store = emptyStore();
    for (Certificate authority : certificates(authorities)) {
      store.setCertificateEntry("authority-" + store.size(), authority);
    }
    var factory = TrustManagerFactory.getInstance(TrustManagerFactory.getDefaultAlgorithm());
    factory.init(store);
    return factory.getTrustManagers();
  }

  private static KeyManager[] keyManagers(byte[] chain, byte[] key)
      throws IOException, GeneralSecurityException {
    List<Certificate> certificates = certificates(chain);
    PrivateKey privateKey =
        PrivateKeys.decode(blocks(key, "PRIVATE KEY").get(0), certificates.get(0).getPublicKey());
    KeyStore store = emptyStore();
    store.setKeyEntry("client", privateKey, NO_PASSWORD, certificates.toArray(Certificate[]::new));
    var factory = KeyManagerFactory.getInstance(KeyManagerFactory.getDefaultAlgorithm());
    factory.init(store, NO_PASSWORD);
    return factory.getKeyManagers();
  }

  /** Returns a store of the type JKS: PKCS #12 would derive a key for each connection. */
  private static KeyStore emptyStore() throws IOException, GeneralSecurityException {
    KeyStore store = KeyStore.getInstance("JKS");
    store.load(null, null);
    return store;
  }

  private static List<Certificate> certificates(byte[] pem) throws GeneralSecurityException {
    CertificateFactory factory = CertificateFactory.getInstance("X.509");
    List<Certificate> certificates = new ArrayList<>();
    for (byte[] block : blocks(pem, "CERTIFICATE")) {
      certificates.add(factory.generateCertificate(new ByteArrayInputStream(block)));
    }
    return certificates;
  }

  /** Returns the decoded blocks whose labels end with a text: at least one. */
  private static List<byte[]> blocks(byte[] pem, String label) throws GeneralSecurityException {
    Matcher block =
        Pattern.compile("-+BEGIN [A-Z0-9 ]*" + label + "-+([^-]+)-+END")
            .matcher(new String(pem, US_ASCII));
    List<byte[]> blocks =
        block.results().map(found -> Base64.getMimeDecoder().decode(found.group(1))).toList();
    if (blocks.isEmpty()) {
      throw new GeneralSecurityException("the PEM text has no `BEGIN " + label + "`");
    }
    return blocks;
  }
}
