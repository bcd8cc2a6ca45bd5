// Loads raw pairs with the unmodified bulk loader of tikv-client-java: SwitchMode, RawWrite, MultiIngest.
//
//   java -cp CLIENT Load.java PD COUNT TTL_SECONDS
//
// The pairs are k10000=v0, k10001=v1, and so on.
import java.util.ArrayList;
import java.util.List;
import org.tikv.common.TiConfiguration;
import org.tikv.common.TiSession;
import org.tikv.common.exception.RegionException;
import org.tikv.common.util.Pair;
import org.tikv.shade.com.google.protobuf.ByteString;

public class Load {
  /** The client's own limit for a call is 200 ms, which a busy machine does not keep. */
  private static final long PATIENCE_MS = 120_000;

  public static void main(String[] args) throws Exception {
    TiConfiguration configuration = TiConfiguration.createRawDefault(args[0]);
    configuration.setTimeout(PATIENCE_MS);
    List<Pair<ByteString, ByteString>> pairs = new ArrayList<>();
    for (int i = 0; i < Integer.parseInt(args[1]); i++) {
      ByteString key = ByteString.copyFromUtf8("k" + (10_000 + i));
      pairs.add(Pair.create(key, ByteString.copyFromUtf8("v" + i)));
    }
    try {
      TiSession.create(configuration).createRawClient().ingest(pairs, Long.parseLong(args[2]));
    } catch (RegionException refusal) {
      System.err.println(refusal.getRegionErr());
      System.exit(1);
    }
    System.exit(0);
  }
}
