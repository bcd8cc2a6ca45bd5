/**
 * Decides which pessimistic locks stay in memory instead of being written, and writes them before a
 * leader hands over leadership or keys. The tables are in memory_locks.ts.
 */

import type { Clock } from "../../../base/index.js";
import { encodeLock } from "../../../format/codec/index.js";
import type { MemoryLocks, Modify } from "../../mvcc/index.js";
import type { ReadDelegate, RegionRouter, WriteCommand } from "../../raftstore/index.js";
import type { TxnCommandKind } from "../../txn/index.js";
import { type LeaderView, PessimisticLockTables, type ReplacedLocks } from "../lock/memory_locks.js";
import type { TxnOptions } from "../options/txn.js";
import type { KvEngine } from "../region/kv_engine.js";
import { addModifies } from "../region/modifies.js";
import { headerInTerm, partOf } from "../region/span.js";
import type { LeaderSnapshot } from "./deps.js";

export interface MemoryLockDeps {
  readonly router: RegionRouter;
  readonly kv: KvEngine;
  readonly clock: Clock;
}

/** How long new locks are written as well after locks were written for a handover, ms. */
const HANDOVER_MS = 10_000;

export class MemoryLockKeeper {
  /** How often locks have left memory without their latches. A snapshot from before lacks them. */
  handovers = 0;
  readonly counts = { kept: 0, written: 0 };
  private readonly tables: PessimisticLockTables;
  private seen: readonly ReadDelegate[] | undefined;

  constructor(
    private readonly options: TxnOptions,
    private readonly deps: MemoryLockDeps,
  ) {
    this.tables = new PessimisticLockTables({
      // Both can change while the store runs.
      get peerMaxBytes() {
        return options.inMemoryPeerMaxBytes;
      },
      get instanceMaxBytes() {
        return options.inMemoryInstanceMaxBytes;
      },
    });
    deps.router.beforeHandover?.((peer) => this.handOver(peer));
  }

  /** Approximate bytes of the locks in memory. */
  get bytes(): number {
    return this.tables.bytes;
  }

  /** Number of locks in memory. */
  get size(): number {
    return this.tables.size;
  }

  /** Returns the locks of a leader's region; undefined where there are none. */
  viewOf(leader: LeaderView & Pick<LeaderSnapshot, "span">): MemoryLocks | undefined {
    const { span } = leader;
    if (span === undefined) return this.tables.viewOf(leader);
    const views = span.map((part) => this.tables.viewOf(part));
    if (views.every((view) => view === undefined)) return undefined;
    return {
      get: (key) => views[partOf(span, key, 0, key.length)]?.get(key),
      range: (start, end) => views.flatMap((view) => view?.range(start, end) ?? []),
    };
  }

  /** As `viewOf`, but a copy of the locks in `[start, end)`: later changes do not show in it. */
  copyOf(leader: LeaderView, start: Uint8Array, end: Uint8Array): MemoryLocks | undefined {
    return this.tables.copyOf(leader, start, end);
  }

  /**
   * Makes the changes in memory, if these are locks that may stay there. False: they must be
   * written.
   */
  tryKeep(leader: LeaderSnapshot, kind: TxnCommandKind, modifies: readonly Modify[]): boolean {
    if (modifies.length === 0) return false;
    if (kind === "pessimisticRollback") return this.tables.tryRemove(leader, modifies);
    if (kind !== "acquirePessimisticLock" || !this.options.inMemory) return false;
    this.prune();
    const isStored = (key: Uint8Array): boolean => leader.snapshot.get("lock", key) !== undefined;
    const kept = this.tables.tryPut(leader, modifies, isStored, this.deps.clock.monotonicMs());
    if (kept) this.counts.kept++;
    else this.counts.written++;
    return kept;
  }

  /** Returns the locks in memory that a write to the locks of `keys` replaces; undefined if there are none. */
  replacedBy(leader: LeaderView, keys: readonly Uint8Array[]): ReplacedLocks | undefined {
    return this.tables.replacedBy(leader, keys);
  }

  /** Drops the locks of peers that no longer lead, once any peer has changed. */
  private prune(): void {
    const peers = this.deps.router.delegates();
    if (peers === this.seen) return;
    this.seen = peers;
    this.tables.prune(this.deps.clock.monotonicMs());
  }

  /**
   * Returns the write of a region's locks; it is in the log before leadership or keys are handed
   * over.
   */
  private handOver(peer: ReadDelegate): WriteCommand | undefined {
    const { clock, kv } = this.deps;
    const { term } = peer;
    const closed = this.tables.close({ peer, term }, clock.monotonicMs() + HANDOVER_MS);
    if (closed === undefined) return undefined;
    const { replaced, locks } = closed;
    const modifies = locks.map(({ key, lock }): Modify => {
      return { cf: "lock", key, value: encodeLock(lock) };
    });
    const batch = kv.newBatch();
    addModifies(batch, modifies);
    return {
      header: headerInTerm(peer),
      data: batch.bytes(),
      frees: true,
      onProposed: replaced.onProposed,
      done: (result) => {
        this.handovers++;
        replaced.onDone(result.ok);
      },
    };
  }
}
