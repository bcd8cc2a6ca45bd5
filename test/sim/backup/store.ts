/** A model of a store's directory: all versions of its keys, its GC, its clock, and the records of its PD. */
import { HOUR_MS, type Logger, NULL_LOGGER } from "../../../src/base/index.js";
import { composeTs, tsPhysical } from "../../../src/format/codec/index.js";
import { BACKUP_SERVICE_ID } from "../../../src/format/region/index.js";
import { BackupLedger, type BackupRunner, type LedgerDeps } from "../../../src/pd/server/backup/ledger.js";
import type { KvChange } from "../../../src/pd/storage/index.js";
import { PACE_AHEAD } from "../../../src/pd/tso/physical_clock.js";
import { recordText } from "../../../src/tools/backup/log/record.js";
import type { Restored } from "./reader.js";
import type { Time } from "./time.js";

const EPOCH_MS = Date.UTC(2026, 0);
const GC_LIFE_MS = HOUR_MS / 6;

export interface Version {
  readonly ts: bigint;
  readonly key: string;
  readonly value: string | undefined;
  /** When a write that bypasses the change feed took it. */
  readonly purgedTs?: bigint;
}

export type Pairs = ReadonlyMap<string, string>;

export function apply(pairs: Map<string, string>, key: string, value: string | undefined): void {
  if (value === undefined) pairs.delete(key);
  else pairs.set(key, value);
}

export const textOf = (pairs: Pairs): string => [...pairs].sort().join(" ");

export class Store {
  versions: Version[] = [];
  safePoint = 0n;
  barrier: { readonly ts: bigint; readonly expiredAt: bigint } | undefined;
  /** Of its host's wall clock. */
  skewMs = 0;
  /** Of the cluster for which it stands. */
  storeCount = 1;
  /** For its change feed. */
  onWrite = (): void => {};
  private records = new Map<string, Uint8Array>();
  private last = { ts: 0n, physicalMs: 0, atMs: 0 };

  constructor(
    readonly name: string,
    readonly clusterId: string,
    private readonly time: Time,
  ) {}

  get wallMs(): number {
    return EPOCH_MS + this.time.nowMs + this.skewMs;
  }

  /** Timestamps never go back, whatever the wall clock does. */
  now(): bigint {
    const { last, time } = this;
    const physicalMs = Math.max(this.wallMs, last.physicalMs + (time.nowMs - last.atMs) * PACE_AHEAD);
    const fresh = composeTs(BigInt(Math.floor(physicalMs)), 0n);
    this.last = { ts: fresh > last.ts ? fresh : last.ts + 1n, physicalMs, atMs: time.nowMs };
    return this.last.ts;
  }

  async restore({ pairs, point, ts }: Restored): Promise<void> {
    this.last = { ts, physicalMs: Number(tsPhysical(ts)) + 1, atMs: this.time.nowMs };
    for (const [key, value] of pairs) this.write(key, value);
    const origin = { id: this.name, momentTs: ts, ...point.source };
    await this.openLedger(undefined, NULL_LOGGER).setOrigin(recordText(origin));
  }

  write(key: string, value: string | undefined): bigint {
    const ts = this.now();
    this.versions.push({ ts, key, value });
    this.onWrite();
    return ts;
  }

  purge(key: string): void {
    const purgedTs = this.now();
    this.versions = this.versions.map((it) => (it.key === key ? { purgedTs, ...it } : it));
  }

  /** Returns what a reader finds at `ts` if it reads at `readTs`. */
  pairsAt(ts: bigint, readTs = ts): Pairs {
    const pairs = new Map<string, string>();
    for (const { key, purgedTs = readTs + 1n, value, ts: own } of this.versions)
      if (own <= ts && purgedTs > readTs) apply(pairs, key, value);
    return pairs;
  }

  collectGarbage(): void {
    const { barrier, safePoint } = this;
    const wanted = this.now() - composeTs(BigInt(GC_LIFE_MS), 0n);
    const isHeld = barrier !== undefined && barrier.expiredAt > this.wallMs / 1000;
    const allowed = isHeld && barrier.ts < wanted ? barrier.ts : wanted;
    if (allowed > safePoint) this.safePoint = allowed;
  }

  copy(name: string): Store {
    const { barrier, last, safePoint, skewMs } = this;
    const own = { versions: [...this.versions], records: new Map(this.records) };
    return Object.assign(new Store(name, this.clusterId, this.time), own, {
      barrier,
      last,
      safePoint,
      skewMs,
    });
  }

  /** Returns PD's real ledger on the records of this store. */
  openLedger(runner: BackupRunner | undefined, logger: Logger): BackupLedger {
    const { barrier, records } = this;
    const store = this;
    const deps = {
      logger,
      kv: {
        loadPrefix: (prefix: string, visit: (key: string, value: Uint8Array) => void) => {
          for (const [key, value] of records) if (key.startsWith(prefix)) visit(key, value);
        },
      },
      kvWriter: {
        save: async (changes: readonly KvChange[]) => {
          for (const { key, value } of changes) records.set(key, value as Uint8Array);
        },
        settled: async () => {},
      },
      clock: { nowMs: () => this.wallMs },
      cluster: {
        id: 1n,
        basic: { getStores: () => Array(this.storeCount).fill({ meta: {} }) },
      },
      gc: {
        nowSeconds: BigInt(Math.floor(this.wallMs / 1000)),
        get unsettled() {
          const barriers = barrier === undefined ? [] : [{ id: BACKUP_SERVICE_ID, ...barrier }];
          return { gcSafePoint: store.safePoint, barriers };
        },
      },
      ids: { lastGiven: 0 },
      tso: {
        next: async () => this.now(),
        get nowMs() {
          return Number(tsPhysical(store.now()));
        },
      },
    };
    return new BackupLedger(runner, deps as unknown as LedgerDeps);
  }
}
