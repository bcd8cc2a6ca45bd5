/** Decides whether an import writes a pair as a raw or a transactional key: by the flags, the file, or the cluster. */
import { randomUUID } from "node:crypto";
import { hostname } from "node:os";
import { resolve } from "node:path";
import { equalBytes } from "../../base/index.js";
import type { Client, Snapshot } from "../../client/index.js";
import { BulkWrites, type ClientConfig, checkNoColumnFamily, collectionsOf } from "../../client/internal.js";
import { isOrdinary } from "../../engine/external_storage/index.js";
import {
  DataError,
  type DataPair,
  type ImportPlan,
  liveTxnWriter,
  QueuePauses,
  quoted,
  rawWriter,
  txnChangeWriter,
  type Writer,
  withClient,
} from "../../tools/import_export/index.js";

/** Most requests for TTLs in flight. */
const TTLS_ASKED_MAX = 64;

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

/**
 * Returns the first of the pairs that would change a transactional key. A key that already holds its pair is not
 * changed, so that an import can be repeated or resumed.
 */
async function firstChangeIn(snapshot: Snapshot, pairs: readonly DataPair[]): Promise<DataPair | undefined> {
  const stored = await snapshot.batchGet(pairs.map(({ key }) => key));
  const isChangedBy = async ({ expires, key, value }: DataPair, at: number): Promise<boolean> => {
    const old = stored[at];
    if (old === undefined) return false;
    return !equalBytes(old, value) || (expires === 0) !== ((await snapshot.ttl(key)) === Infinity);
  };
  for (let from = 0; from < pairs.length; from += TTLS_ASKED_MAX) {
    const part = pairs.slice(from, from + TTLS_ASKED_MAX);
    const pair = part[(await Promise.all(part.map((it, i) => isChangedBy(it, from + i)))).indexOf(true)];
    if (pair !== undefined) return pair;
  }
  return undefined;
}

export const withoutTtl = (pairs: readonly DataPair[]): DataPair[] => pairs.map((pair) => ({ ...pair, expires: 0 }));

export class ImportSide {
  /** The keys of locks that the writer has left out. */
  lockKeys = 0;
  /** Records that do not fit their collections, and an expired pause of queues. */
  readonly problems: Error[] = [];
  private isUsuallyTxn: Promise<boolean> | undefined;
  private isPreviewed = false;
  /** Set by `writing`. A dry run without a cluster has none. */
  private client: Client | undefined;

  /**
   * `given`: true with --txn, false with --no-txn, undefined without either. `askCluster` is called once, at the first
   * pair that names no kind: an import needs no right to read otherwise.
   */
  constructor(
    private readonly given: boolean | undefined,
    private readonly askCluster: () => Promise<boolean>,
  ) {}

  /** Throws DataError if the whole file is like an old export of raw keys, and would change a key of open(). */
  async preview(batches: AsyncIterable<readonly DataPair[]>, keepsTtl: boolean): Promise<void> {
    this.isPreviewed = true;
    if (this.given !== undefined) return;
    let clash: DataError | undefined;
    for await (const pairs of batches) {
      if (pairs.some(({ mayBeRaw }) => mayBeRaw !== true)) return;
      clash ??= await this.clashOf(keepsTtl ? pairs : withoutTtl(pairs));
    }
    if (clash !== undefined) throw clash;
  }

  private async usualKind(pairs: readonly DataPair[]): Promise<boolean | undefined> {
    if (this.given === undefined && pairs.some(({ isTxn }) => isTxn === undefined))
      this.isUsuallyTxn ??= this.askCluster();
    return this.isUsuallyTxn;
  }

  private async clashOf(pairs: readonly DataPair[]): Promise<DataError | undefined> {
    const doubtful = pairs.filter(({ mayBeRaw }) => mayBeRaw);
    if ((await this.usualKind(doubtful)) !== true || doubtful.length === 0) return undefined;
    const pair = await this.firstChange(doubtful);
    const cause = "the file names no key_kind, and may be an export of raw keys by 0.7.0 or earlier";
    const fix = "pass --no-txn to import raw keys, or --txn to overwrite the keys of open()";
    return pair && new DataError(`${quoted(pair.key)} is an existing key of open(), but ${cause}; ${fix}`, pair);
  }

  /** Returns the first of the pairs that would change a transactional key. */
  async firstChange(pairs: readonly DataPair[]): Promise<DataPair | undefined> {
    const snapshot = await this.client?.snapshot();
    return snapshot && firstChangeIn(snapshot, pairs).finally(() => snapshot.close());
  }

  /** Returns the next pairs of the file, each with the kind as which it is written. Throws DataError. */
  async withKinds(pairs: readonly DataPair[]): Promise<readonly DataPair[]> {
    const { given } = this;
    const clash = this.isPreviewed ? undefined : await this.clashOf(pairs);
    if (clash !== undefined) throw clash;
    const usual = await this.usualKind(pairs);
    return pairs.map((pair) => {
      const isTxn = given ?? pair.isTxn ?? usual === true;
      const { expires, item, key, line, value } = pair;
      return isTxn === pair.isTxn ? pair : { key, value, expires, line, item, isTxn };
    });
  }

  /** Runs `work` with the parts of the plan that write this import of `path`. */
  async writing<T>(
    config: ClientConfig,
    path: string,
    work: (parts: Required<Pick<ImportPlan, "writer" | "pauses" | "collections">>) => Promise<T>,
  ): Promise<T> {
    // Without --txn, the column family is that of the file's raw keys.
    if (this.given === true) checkNoColumnFamily(config.cf);
    // Imports from pipes may run side by side under one name.
    const command = (await isOrdinary(path)) ? `import ${hostname()} ${resolve(path)}` : randomUUID();
    const advice = "the import is complete, so check the results of its jobs";
    return withClient(config, (raw) =>
      withClient({ ...config, cf: "" }, async (txn) => {
        this.client = txn;
        const bulk = new BulkWrites();
        const writer = either(
          rawWriter(raw),
          liveTxnWriter(txn, bulk, () => this.lockKeys++),
        );
        const finish = async (): Promise<Error[]> => {
          if (!bulk.isIdle) this.problems.push(...(await bulk.finish(collectionsOf(txn))));
          return this.problems;
        };
        const plan = { command, advice, writer: txnChangeWriter(txn, bulk), timestamp: () => txn.timestamp() };
        const { lapse, result } = await QueuePauses.outcomeOf(plan, (pauses) =>
          work({ writer, pauses, collections: { bulk, finish } }),
        );
        if (lapse !== undefined) this.problems.push(lapse);
        return result;
      }),
    );
  }
}
