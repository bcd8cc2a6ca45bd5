/**
 * Resolves locks for GC: finds every lock at or below a safe point, in all regions, and commits or
 * rolls it back as its transaction ended. For PD's GC leader; not a part of the published client.
 *
 * A running transaction keeps its locks: the result names the oldest, and the safe point must stay
 * below it. If the outcome of a transaction cannot be determined, the call fails, and the safe
 * point must not be published: GC might delete the record that decides the outcome. Source:
 * client-go tikv/gc.go.
 */
import { EMPTY_BYTES } from "../../../base/index.js";
import type { WireRange } from "../../key_mode.js";
import type { TxnClientContext } from "../context.js";
import type { LockResolver } from "./resolver.js";
import { lockPages } from "./scan.js";
import type { LockView } from "./view.js";

export interface GcLocksResult {
  readonly regions: number;
  /** Locks that were committed or rolled back. */
  readonly resolvedLocks: number;
  /**
   * start_ts of the oldest transaction that is alive and holds locks at or below the safe point.
   */
  readonly oldestAlive: bigint | undefined;
}

/** Also in API V2: one safe point governs GC in all keyspaces, and for TiDB's keys beside them. */
const EVERYTHING: WireRange = { start: EMPTY_BYTES, end: EMPTY_BYTES };

function expired(lock: LockView): LockView {
  return { ...lock, ttlMs: 0n };
}

export class GcLocks {
  readonly #context: TxnClientContext;
  readonly #resolver: LockResolver;
  readonly #safePoint: bigint;

  /** Resolves the locks of transactions that began at or before `safePoint`. */
  constructor(context: TxnClientContext, resolver: LockResolver, safePoint: bigint) {
    this.#context = context;
    this.#resolver = resolver;
    this.#safePoint = safePoint;
  }

  /**
   * Resolves the locks in all regions. Rejects with ClientError when a lock cannot be resolved. A transaction for which
   * `isDead` returns true is treated as expired.
   */
  async resolve(isDead = (_startTs: bigint): boolean => false): Promise<GcLocksResult> {
    let [regions, resolvedLocks] = [0, 0];
    let oldestAlive: bigint | undefined;
    const pages = lockPages(this.#context, EVERYTHING, this.#safePoint);
    for await (const { endsRegion, locks } of pages) {
      for (const startTs of new Set(locks.map((lock) => lock.startTs))) {
        const group = locks.filter((lock) => lock.startTs === startTs);
        if (await this.#settle(isDead(startTs) ? group.map(expired) : group)) resolvedLocks += group.length;
        else if (oldestAlive === undefined || startTs < oldestAlive) oldestAlive = startTs;
      }
      if (endsRegion) regions++;
    }
    return { oldestAlive, regions, resolvedLocks };
  }

  /** Resolves the locks of one transaction; returns false if it is still running. */
  async #settle(group: readonly LockView[]): Promise<boolean> {
    return (await this.#resolver.forWrite(group, this.#context.newOp())) === 0;
  }
}
