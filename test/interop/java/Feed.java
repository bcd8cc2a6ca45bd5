// Reads a change feed with the unmodified CDCClient of tikv-client-java, as Flink CDC does.
//
//   java -cp CLIENT Feed.java PD START_KEY END_KEY CHECKPOINT_TS
//
// It prints each row, and the least resolved timestamp of its regions whenever that has moved. It ends
// with its input.
import java.io.IOException;
import org.tikv.cdc.CDCClient;
import org.tikv.common.TiConfiguration;
import org.tikv.common.TiSession;
import org.tikv.kvproto.Cdcpb.Event.Row;
import org.tikv.kvproto.Coprocessor.KeyRange;
import org.tikv.shade.com.google.protobuf.ByteString;

public class Feed {
  /** The client's own limit for a call is 200 ms, which a busy machine does not keep. */
  private static final long PATIENCE_MS = 120_000;

  public static void main(String[] args) throws Exception {
    TiConfiguration configuration = TiConfiguration.createDefault(args[0]);
    configuration.setTimeout(PATIENCE_MS);
    KeyRange range =
        KeyRange.newBuilder()
            .setStart(ByteString.copyFromUtf8(args[1]))
            .setEnd(ByteString.copyFromUtf8(args[2]))
            .build();
    CDCClient client = new CDCClient(TiSession.create(configuration), range);
    long resolvedTs = Long.parseLong(args[3]);
    client.start(resolvedTs);
    new Thread(Feed::endWithInput).start();
    for (; ; ) {
      Row row = client.get();
      if (row != null) {
        print(row);
      } else if (client.getMinResolvedTs() > resolvedTs) {
        resolvedTs = client.getMinResolvedTs();
        System.out.println("RESOLVED " + resolvedTs);
      }
    }
  }

  private static void print(Row row) {
    System.out.printf(
        "ROW %s,%s,%s,%s,%s,%d,%d%n",
        row.getType(),
        row.getOpType(),
        row.getKey().toStringUtf8(),
        row.getValue().toStringUtf8(),
        row.getOldValue().toStringUtf8(),
        row.getStartTs(),
        row.getCommitTs());
  }

  private static void endWithInput() {
    try {
      System.in.readAllBytes();
      System.exit(0);
    } catch (IOException error) {
      System.exit(1);
    }
  }
}
