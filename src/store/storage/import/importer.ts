/**
 * Bulk loads. A loader sends a region's pairs to every replica, then tells the leader to ingest them. TiKV
 * keeps a file on each store until then. Here the leader replicates the pairs as they arrive, through the
 * log like any write, and the other stores drop theirs: nothing is kept that a crash or a loader could
 * leave behind, and a loader cannot be faster than the log.
 *
 * So a load that breaks off leaves a part of its pairs. Loaders repeat it at the same timestamp, which
 * writes the same records again. They learn of the need from the Ingest, which succeeds only on a store that
 * has written the whole load. The rules are in txn/import.ts. Files come in through downloads.ts.
 */
import { err, ok, type Result, toHex } from "../../../base/index.js";
import { API_VERSION, encodeRawKey } from "../../../format/codec/index.js";
import { regionNotFound, STALE } from "../../../format/region/index.js";
import { type Modify, MvccTxn } from "../../mvcc/index.js";
import type { RequestHeader } from "../../raftstore/index.js";
import { checkApiVersion, checkKeySize, rawFormat, TTL_NOT_ENABLED, V2_TOMBSTONE } from "../../raw/index.js";
import {
  type DuplicatesPage,
  type DuplicatesRequest,
  findDuplicates,
  type ImportedPair,
  importPair,
} from "../../txn/index.js";
import { keyFailure, regionFailure } from "../errors.js";
import type { StorageOptions } from "../options.js";
import type { GapSeries } from "../region/feed_gaps.js";
import { keysFailure, scanStartFailure } from "../region/key_check.js";
import { addModifies, modifiesBytes } from "../region/modifies.js";
import { mayReachTxnData } from "../region/txn_reach.js";
import type { Caller, Reply, RequestContext, StorageError } from "../request.js";
import { checkTxnKeySize, checkTxnVersion, textOfInvalid } from "../txn/check.js";
import { TxnSnapshot } from "../txn/snapshot.js";
import { Downloads, type DownloadsDeps, type SstMeta } from "./downloads.js";
import { type LoadGuard, loadBatchBytes, passRawTs, writeLoad } from "./load_writer.js";

/** The region that a load is for, and who loads. */
export interface LoadTarget extends Pick<RequestContext, "regionId" | "confVer" | "version" | "apiVersion"> {
  readonly txnSource: bigint;
  readonly caller: Caller;
}

/** Raw pairs with user keys. A value of undefined deletes its key. */
export interface RawLoadBatch {
  readonly pairs: readonly ImportedPair[];
  /** Seconds; 0: for ever. */
  readonly ttl: bigint;
  /** Of their versions, in API V2. */
  readonly ts: bigint;
}

/** Ended loads that are remembered. The loader of a forgotten one writes it again. */
const ENDED_MAX = 4096;

/** A loader may use one uuid for several regions, and again after a split. */
function idOf({ regionId, uuid, version }: SstMeta): string {
  return `${toHex(uuid)} ${regionId} ${version}`;
}

function textOf(error: StorageError): string {
  return error.type === "key" ? error.message : error.error.message;
}

/** The pairs of one stream. One call at a time; after a failure it must not be used. */
export class Load {
  private gathered: Modify[] = [];
  private bytes = 0;
  private guard: LoadGuard | undefined;
  private readonly series: GapSeries = {};

  constructor(
    private readonly target: LoadTarget,
    private readonly header: RequestHeader,
    private readonly options: StorageOptions,
    private readonly deps: DownloadsDeps,
  ) {}

  /** Takes transactional pairs; some may be written only by `flush`. */
  async add(commitTs: bigint, pairs: readonly ImportedPair[]): Promise<Reply<void>> {
    if (commitTs === 0n) return keyFailure("commit_ts of imported pairs must not be 0");
    const keys = pairs.map(({ key }) => key);
    const { apiVersion: storage, maxKeySizeBytes } = this.options;
    const check = { storage, request: this.target.apiVersion, command: "import" };
    const invalid = checkTxnVersion(check, keys) ?? checkTxnKeySize(keys, maxKeySizeBytes);
    const refused = this.refusal(keys, invalid && textOfInvalid(invalid));
    if (refused !== undefined) return refused;
    return this.gather(pairs, (pair) => {
      const txn = new MvccTxn(commitTs);
      importPair(txn, pair, this.target.txnSource);
      return txn.modifies;
    });
  }

  /** As `add`, for raw pairs. */
  async addRaw({ pairs, ts, ttl }: RawLoadBatch): Promise<Reply<void>> {
    const { apiVersion: storage, maxKeySizeBytes } = this.options;
    const format = rawFormat(storage);
    const userKeys = pairs.map(({ key }) => key);
    // Unlike the context of a request, the meta of a load can name V1TTL.
    const asked = this.target.apiVersion;
    const request = asked === API_VERSION.V1TTL && storage === asked ? API_VERSION.V1 : asked;
    const problem =
      checkApiVersion({ storage, request, command: "raw_batch_put" }, userKeys) ??
      checkKeySize(userKeys, maxKeySizeBytes) ??
      (ttl === 0n || format.ttlEnabled ? undefined : TTL_NOT_ENABLED);
    const refused = this.refusal(userKeys.map(format.encodeKey), problem);
    if (refused !== undefined) return refused;
    if (storage === API_VERSION.V1 && mayReachTxnData("default", userKeys)) this.guard = "obeys";
    const passed = await passRawTs(this.deps, format.versioned ? ts : 0n);
    if (!passed.ok) return passed;
    const nowSeconds = Math.floor(this.deps.clock.nowMs() / 1000);
    const deletion = format.versioned ? V2_TOMBSTONE : undefined;
    return this.gather(pairs, ({ key, value }) => [
      {
        cf: "default",
        key: encodeRawKey(storage, key, format.versioned ? ts : undefined),
        value: value === undefined ? deletion : format.encodeValue(value, ttl, nowSeconds),
      },
    ]);
  }

  /** Resolves when all pairs so far are applied. */
  async flush(): Promise<Reply<void>> {
    if (this.gathered.length === 0) return ok(undefined);
    const batch = this.deps.kv.newBatch();
    addModifies(batch, this.gathered);
    this.gathered = [];
    this.bytes = 0;
    const { header, series } = this;
    const run = { apiVersion: this.options.apiVersion, header, caller: this.target.caller, series };
    return writeLoad(this.deps, run, batch.bytes(), this.guard);
  }

  /** A follower says that it is one, whatever else is wrong: only the leader judges a load. */
  private refusal(keys: readonly Uint8Array[], problem: string | undefined): Reply<void> | undefined {
    const peer = this.deps.kv.check(this.header);
    if (!peer.ok) return peer;
    return problem === undefined ? keysFailure(keys, peer.value) : keyFailure(problem);
  }

  private async gather(
    pairs: readonly ImportedPair[],
    modifiesOf: (pair: ImportedPair) => readonly Modify[],
  ): Promise<Reply<void>> {
    const limit = loadBatchBytes(this.options);
    for (const pair of pairs) {
      const modifies = modifiesOf(pair);
      const bytes = modifiesBytes(modifies);
      if (this.bytes + bytes > limit) {
        const written = await this.flush();
        if (!written.ok) return written;
      }
      this.gathered.push(...modifies);
      this.bytes += bytes;
    }
    return ok(undefined);
  }
}

export class Importer {
  readonly downloads: Downloads;
  /** Whether each load is whole, or why not; oldest first. */
  private readonly ended = new Map<string, Result<void, string>>();

  constructor(
    private readonly options: StorageOptions,
    private readonly deps: DownloadsDeps,
  ) {
    this.downloads = new Downloads(options, deps);
  }

  /** Begins a load. Where this store does not lead the region, its first pairs fail with NotLeader. */
  begin(target: LoadTarget): Reply<Load> {
    const { router } = this.deps;
    const { confVer, regionId, version } = target;
    const peer = router.delegate(regionId);
    if (peer === undefined) return regionFailure(regionNotFound(regionId));
    const { peerId } = peer;
    const header = { regionId, confVer, version, peerId, storeId: router.storeId, term: 0n };
    return ok(new Load(target, header, this.options, this.deps));
  }

  /** Writes the rest of a load unless it has failed, and remembers the outcome for its Ingest. */
  async finish(meta: SstMeta, load: Reply<Load>): Promise<Reply<void>> {
    const written = load.ok ? await load.value.flush() : load;
    const id = idOf(meta);
    this.ended.delete(id);
    this.ended.set(id, written.ok ? written : err(textOf(written.error)));
    const [oldest = id] = this.ended.keys();
    if (this.ended.size > ENDED_MAX) this.ended.delete(oldest);
    return written;
  }

  /** Writes downloads. The pairs of a whole load are in the log already, whatever has become of the region since. */
  async ingest(header: RequestHeader, metas: readonly SstMeta[], caller: Caller): Promise<Reply<void>> {
    const left: SstMeta[] = [];
    for (const meta of metas) {
      const outcome = this.ended.get(idOf(meta));
      if (outcome === undefined) left.push(meta);
      else if (!outcome.ok) return this.refuseIngest(header, meta, outcome.error);
    }
    return left.length === 0 ? ok(undefined) : this.downloads.ingest(header, left, caller);
  }

  /**
   * Says what has become of the region, or else StaleCommand, at which a loader writes again. The load's own
   * error may have passed, and at ServerIsBusy a loader would repeat only the Ingest.
   */
  private refuseIngest(header: RequestHeader, { uuid }: SstMeta, cause: string): Reply<void> {
    const peer = this.deps.kv.check(header);
    const message = `sst ${toHex(uuid)} was not written whole, write it again: ${cause}`;
    return peer.ok ? regionFailure({ ...STALE, message }) : peer;
  }

  /** Returns a page of duplicates, from a snapshot of its own. */
  async duplicates(ctx: RequestContext, request: DuplicatesRequest): Promise<Reply<DuplicatesPage>> {
    const { kv } = this.deps;
    return kv.read(ctx, (peer) => {
      const outside = scanStartFailure(request.startKey, peer);
      if (outside !== undefined) return outside;
      const snapshot = kv.snapshot(peer);
      return kv.waits.read(snapshot, kv.waits.deadlineOf(ctx), () =>
        ok(findDuplicates(new TxnSnapshot(snapshot, false), request)),
      );
    });
  }
}
