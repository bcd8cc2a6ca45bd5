/** Decides whether an import writes raw or transactional keys: by the flags, else by the file. */
import { assert } from "../../base/index.js";
import type { RawClientConfig } from "../../client/index.js";
import {
  DataError,
  type DataPair,
  liveTxnWriter,
  rawWriter,
  type Writer,
  withRawClient,
  withTxnClient,
} from "../../tools/import_export/index.js";

const MIXED =
  "the file has both raw and transactional pairs; import each kind from a separate " +
  "file, or pass --txn or --no-txn to write all of them as one kind";

export class ImportSide {
  /** The keys of locks that the writer has left out. */
  lockKeys = 0;
  private _isTxn: boolean | undefined;

  /** `given`: true with --txn, false with --no-txn, undefined without either. */
  constructor(private readonly given: boolean | undefined) {
    this._isTxn = given;
  }

  /** Undefined until a flag or the first pair of the file has decided it. */
  get isTxn(): boolean | undefined {
    return this._isTxn;
  }

  /** Takes note of the next pairs of the file. Throws DataError if the file mixes the kinds. */
  see(pairs: readonly DataPair[]): void {
    if (this.given !== undefined) return;
    for (const pair of pairs) {
      const { isTxn = false } = pair;
      this._isTxn ??= isTxn;
      if (isTxn !== this._isTxn) throw new DataError(MIXED, pair);
    }
  }

  /** Runs `work` with the writer of this import. */
  writing<T>(config: RawClientConfig, work: (writer: Writer) => Promise<T>): Promise<T> {
    // With --txn, the client of transactions refuses a column family.
    const txnConfig = this.given === true ? config : { ...config, cf: "" };
    return withRawClient(config, (raw) =>
      withTxnClient(txnConfig, (txn) =>
        work(
          this.either(
            rawWriter(raw),
            liveTxnWriter(txn, () => this.lockKeys++),
          ),
        ),
      ),
    );
  }

  /**
   * Returns a writer that passes pairs on to one of two. A pipe can be read only once, so the choice
   * has to wait until the import has seen its first pair.
   */
  private either(raw: Writer, txn: Writer): Writer {
    const chosen = (): Writer => {
      assert(this._isTxn !== undefined, "a pair is seen before it is written");
      return this._isTxn ? txn : raw;
    };
    return {
      get most() {
        return chosen().most;
      },
      get expired() {
        return raw.expired + txn.expired;
      },
      write: (pairs) => chosen().write(pairs),
    };
  }
}
