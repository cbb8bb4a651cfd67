// gRPC for Java ignores the TLS `config` in its xDS bootstrap file. This class loads the files that the `config` names.
// To register it, write its fully qualified name into META-INF/services/io.grpc.xds.XdsCredentialsProvider on the
// class path. It reads the files only once, so restart the client after you replace them.
//
// It was written for gRPC 1.76 and Java 17, and has no automated test. gRPC marks this interface as internal, so check
// the class whenever you upgrade gRPC.
import io.grpc.ChannelCredentials;
import io.grpc.TlsChannelCredentials;
import io.grpc.xds.XdsCredentialsProvider;
import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.Map;

public class TlsFromFiles extends XdsCredentialsProvider {
  @Override protected String getName() { return "tls"; }
  @Override public boolean isAvailable() { return true; }
  @Override public int priority() { return 6; } // gRPC's own has 5.

  @Override protected ChannelCredentials newChannelCredentials(Map<String, ?> config) {
    try {
      return TlsChannelCredentials.newBuilder()
          .trustManager(new File((String) config.get("ca_certificate_file")))
          .keyManager(new File((String) config.get("certificate_file")), new File((String) config.get("private_key_file")))
          .build();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
