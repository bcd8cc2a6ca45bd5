/** Compares the kind of keys that an import writes with those that the cluster has. */
import { nextKey } from "../../base/index.js";
import type { RawClientConfig } from "../../client/index.js";
import type { DataPair } from "../../tools/import_export/index.js";
import { ClusterKinds } from "../../tools/import_export/index.js";
import type { ImportSide } from "./import_side.js";

const WRITTEN_RAW = "the pairs are written as raw keys, which transactions do not see";

export class ImportKindCheck {
  private firstKey: Uint8Array | undefined;

  private constructor(
    private readonly side: ImportSide,
    private readonly kinds: ClusterKinds,
    /** Whether no flag names the kind. */
    private readonly isOpen: boolean,
    /** Whether transactions were the only users of the cluster before the import. */
    private readonly hadOnlyTxn: boolean,
  ) {}

  /** Call it before the import writes. */
  static async before(config: RawClientConfig, side: ImportSide): Promise<ImportKindCheck> {
    const kinds = await ClusterKinds.of(config);
    const isOpen = side.isTxn === undefined;
    const hadOnlyTxn = isOpen && (await kinds.isTransactional());
    return new ImportKindCheck(side, kinds, isOpen, hadOnlyTxn);
  }

  /** Takes note of pairs that `side` has seen, and returns them. */
  admit(pairs: readonly DataPair[]): readonly DataPair[] {
    this.firstKey ??= pairs[0] && Uint8Array.from(pairs[0].key);
    return pairs;
  }

  /** Returns a note if the file did not name its kind, and seems to be meant for transactions. */
  async note(): Promise<string | undefined> {
    const { firstKey: start, kinds } = this;
    if (!this.isOpen || this.side.isTxn !== false || start === undefined) return undefined;
    const isDoubtful =
      this.hadOnlyTxn ||
      kinds.showsVersions ||
      (await kinds.hasTransactional({ start, end: nextKey(start) }));
    if (!isDoubtful) return undefined;
    return `${WRITTEN_RAW}; the cluster has transactional keys, and an import with --txn writes those`;
  }
}
