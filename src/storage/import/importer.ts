/**
 * Bulk loads. A loader sends a region's pairs to every replica, then tells the leader to ingest them. TiKV
 * keeps a file on each store until then. Here the leader replicates the pairs as they arrive, through the
 * log like any write, and the other stores drop theirs: nothing is kept that a crash or a loader could
 * leave behind, and a loader cannot be faster than the log.
 *
 * So a load that breaks off leaves a part of its pairs. Loaders repeat it at the same timestamp, which
 * writes the same records again. The rules are in txn/import.ts.
 */
import { ok, type Timers, toHex } from "../../base/index.js";
import { type Modify, MvccTxn } from "../../mvcc/index.js";
import type { RegionRouter, RequestHeader } from "../../raftstore/index.js";
import { regionNotFound } from "../../region/index.js";
import {
  type DuplicatesPage,
  type DuplicatesRequest,
  findDuplicates,
  type ImportedPair,
  importPair,
} from "../../txn/index.js";
import { keyFailure, regionFailure } from "../errors.js";
import type { StorageOptions } from "../options.js";
import { keysFailure, scanStartFailure } from "../region/key_check.js";
import type { KvEngine } from "../region/kv_engine.js";
import { addModifies, modifiesBytes } from "../region/modifies.js";
import type { Caller, Reply, RequestContext } from "../request.js";
import { checkTxnKeySize, checkTxnVersion, textOfInvalid } from "../txn/check.js";
import { TxnSnapshot } from "../txn/snapshot.js";

/** The region that a load is for, and who loads. */
export interface LoadTarget
  extends Pick<RequestContext, "regionId" | "confVer" | "version" | "apiVersion"> {
  readonly txnSource: bigint;
  readonly caller: Caller;
}

export interface ImporterDeps {
  readonly kv: KvEngine;
  readonly router: RegionRouter;
  readonly timers: Timers;
}

/** Bytes at which a load writes what it has gathered: a few milliseconds of the event loop. */
const ENTRY_BYTES = 128 * 1024;
/** While the store is busy a load waits, so often and so long; then it fails, and is repeated. */
const BUSY_TRIES = 600;
const BUSY_WAIT_MS = 100;
/** Complete loads that are remembered. The loader of a forgotten one writes it again. */
const COMPLETE_MAX = 4096;

/** The pairs of one stream. After a failure it must not be used. */
export class Load {
  private gathered: Modify[] = [];
  private bytes = 0;

  constructor(
    private readonly target: LoadTarget,
    private readonly header: RequestHeader,
    private readonly options: StorageOptions,
    private readonly deps: ImporterDeps,
  ) {}

  /** Takes pairs; some may be written only by `flush`. One call at a time. */
  async add(commitTs: bigint, pairs: readonly ImportedPair[]): Promise<Reply<void>> {
    const refused = this.refusal(commitTs, pairs);
    if (refused !== undefined) return refused;
    const limit = Math.min(ENTRY_BYTES, this.options.raftEntryMaxSizeBytes / 2);
    for (const pair of pairs) {
      const txn = new MvccTxn(commitTs);
      importPair(txn, pair, this.target.txnSource);
      const bytes = modifiesBytes(txn.modifies);
      if (this.bytes + bytes > limit) {
        const written = await this.flush();
        if (!written.ok) return written;
      }
      this.gathered.push(...txn.modifies);
      this.bytes += bytes;
    }
    return ok(undefined);
  }

  /** Resolves when all pairs so far are applied. */
  async flush(): Promise<Reply<void>> {
    const modifies = this.gathered;
    if (modifies.length === 0) return ok(undefined);
    this.gathered = [];
    this.bytes = 0;
    for (let tries = 1; ; tries++) {
      const reply = await this.write(modifies);
      const isBusy =
        !reply.ok && reply.error.type === "region" && reply.error.error.kind === "serverIsBusy";
      if (!isBusy || tries === BUSY_TRIES || this.target.caller.cancelled) return reply;
      await new Promise<void>((resolve) => void this.deps.timers.after(BUSY_WAIT_MS, resolve));
    }
  }

  private refusal(commitTs: bigint, pairs: readonly ImportedPair[]): Reply<void> | undefined {
    if (commitTs === 0n) return keyFailure("commit_ts of imported pairs must not be 0");
    const peer = this.deps.kv.check(this.header);
    if (!peer.ok) return peer;
    const keys = pairs.map(({ key }) => key);
    const { apiVersion: storage, maxKeySizeBytes } = this.options;
    const check = { storage, request: this.target.apiVersion, command: "import" };
    const invalid = checkTxnVersion(check, keys) ?? checkTxnKeySize(keys, maxKeySizeBytes);
    if (invalid !== undefined) return keyFailure(textOfInvalid(invalid));
    return keysFailure(keys, peer.value);
  }

  /** The keys were checked with the version in the header, so they are in the region if that is. */
  private async write(modifies: readonly Modify[]): Promise<Reply<void>> {
    const { kv } = this.deps;
    const peer = kv.check(this.header);
    if (!peer.ok) return peer;
    const batch = kv.newBatch();
    addModifies(batch, modifies);
    return kv.write(peer.value, this.header, batch, { frees: false });
  }
}

export class Importer {
  /** Ids in hex, oldest first. */
  private readonly complete = new Set<string>();

  constructor(
    private readonly options: StorageOptions,
    private readonly deps: ImporterDeps,
  ) {}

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

  /** Writes the rest of a load, and remembers it under the loader's `id`. */
  async finish(load: Load, id: Uint8Array): Promise<Reply<void>> {
    const written = await load.flush();
    if (!written.ok) return written;
    this.complete.add(toHex(id));
    for (const oldest of this.complete) {
      if (this.complete.size <= COMPLETE_MAX) break;
      this.complete.delete(oldest);
    }
    return written;
  }

  /** Returns whether this store has written all pairs of a load. */
  isComplete(id: Uint8Array): boolean {
    return this.complete.has(toHex(id));
  }

  /** Returns a page of duplicates, from a snapshot of its own. */
  async duplicates(
    ctx: RequestContext,
    request: DuplicatesRequest,
  ): Promise<Reply<DuplicatesPage>> {
    const { kv } = this.deps;
    return kv.read(ctx, (peer) => {
      const outside = scanStartFailure(request.startKey, peer);
      if (outside !== undefined) return outside;
      const snapshot = kv.snapshot(peer);
      try {
        return ok(findDuplicates(new TxnSnapshot(snapshot, false), request));
      } finally {
        snapshot.close();
      }
    });
  }
}
