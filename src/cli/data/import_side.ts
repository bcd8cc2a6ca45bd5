/** Decides whether an import writes a pair as a raw or a transactional key: by the flags, the file, or the cluster. */
import type { RawClientConfig } from "../../client/index.js";
import {
  type DataPair,
  liveTxnWriter,
  rawWriter,
  type Writer,
  withRawClient,
  withTxnClient,
} from "../../tools/import_export/index.js";

/** Returns a writer that passes each batch on to one of two. The pairs of a batch are of one kind. */
function either(raw: Writer, txn: Writer): Writer {
  let last = txn;
  return {
    get most() {
      return last.most;
    },
    get expired() {
      return raw.expired + txn.expired;
    },
    write(pairs) {
      last = pairs[0]?.isTxn === true ? txn : raw;
      return last.write(pairs);
    },
  };
}

export class ImportSide {
  /** The keys of locks that the writer has left out. */
  lockKeys = 0;
  private isUsuallyTxn: Promise<boolean> | undefined;

  /**
   * `given`: true with --txn, false with --no-txn, undefined without either. `askCluster` is called once, at the first
   * pair that names no kind: an import needs no right to read otherwise.
   */
  constructor(
    private readonly given: boolean | undefined,
    private readonly askCluster: () => Promise<boolean>,
  ) {}

  /** Returns the next pairs of the file, each with the kind as which it is written. */
  async withKinds(pairs: readonly DataPair[]): Promise<readonly DataPair[]> {
    const { given } = this;
    if (given === undefined && pairs.some(({ isTxn }) => isTxn === undefined)) this.isUsuallyTxn ??= this.askCluster();
    const usual = await this.isUsuallyTxn;
    return pairs.map((pair) => {
      const isTxn = given ?? pair.isTxn ?? usual === true;
      const { expires, item, key, line, value } = pair;
      return isTxn === pair.isTxn ? pair : { key, value, expires, line, item, isTxn };
    });
  }

  /** Runs `work` with the writer of this import. */
  writing<T>(config: RawClientConfig, work: (writer: Writer) => Promise<T>): Promise<T> {
    // With --txn, the client of transactions refuses a column family.
    const txnConfig = this.given === true ? config : { ...config, cf: "" };
    return withRawClient(config, (raw) =>
      withTxnClient(txnConfig, (txn) =>
        work(
          either(
            rawWriter(raw),
            liveTxnWriter(txn, () => this.lockKeys++),
          ),
        ),
      ),
    );
  }
}
