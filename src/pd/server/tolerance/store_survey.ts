/** Asks the stores how they are now, whatever PD knows: PD hears from a store every 10 s. */

import { parseSize, rethrowAssertion } from "../../../base/index.js";
import type { ClientTls } from "../../../rpc/tls/index.js";
import { STORE_DISCONNECT_MS } from "../../core/index.js";
import type { DiskTrouble } from "../../tolerance/index.js";
import { ask, askTwice, questionMs } from "./ask.js";

/** Several open pages ask a store once. */
const FRESH_MS = 500;
/** The slow score from which a disk counts as slow. */
const SLOW_FROM = 50;
const OBSTACLE_CHARS_MAX = 200;

/** What PD knows of a store before it asks. */
export interface StoreRecord {
  readonly id: number;
  /** host:port of its HTTP server; empty without one. */
  readonly statusAddress: string;
  /** As PD's API names it. */
  readonly state: string;
  /** Milliseconds since PD last heard from it. */
  readonly silenceMs: number;
  readonly startedMs: number;
}

/** What a store has said about itself. */
interface Probe {
  /** "unknown": it has no status address, or has left the cluster. */
  readonly health: "answers" | "silent" | "unknown";
  readonly disk?: DiskTrouble | undefined;
  /** Of snapshots that it has received and not applied yet. */
  readonly incomingBytes?: number;
  /** The part of them that is in its engine. */
  readonly appliedBytes?: number;
  /** Why it is not ready. */
  readonly obstacle?: string | undefined;
  readonly certificateEndMs?: number | undefined;
  /** The Regions whose replica there knows no leader. */
  readonly leaderless: ReadonlySet<number>;
}

export interface Surveyed<Store> extends Probe {
  readonly store: Store;
  /** Whether its replicas cannot vote: it neither answers nor sends heartbeats. */
  readonly isLost: boolean;
}

/** Since when a process has not answered. */
interface Silence {
  /** Tells the process from a later one of the same store. */
  readonly startedMs: number;
  readonly sinceMs: number;
}

interface DiskJson {
  readonly stalled: boolean;
  readonly slow_score: number;
  readonly usage?: string;
  readonly incoming_snapshot_bytes?: number;
  readonly applied_snapshot_bytes?: number;
}

/** From which size or number of keys a store splits a Region. */
export interface RegionMax {
  readonly sizeBytes: number;
  readonly keys: number;
}

interface ConfigJson {
  readonly coprocessor: { readonly "region-max-size": string; readonly "region-max-keys": number };
}

function regionMaxOf({ coprocessor }: ConfigJson): RegionMax | undefined {
  const sizeBytes = parseSize(coprocessor["region-max-size"]);
  return sizeBytes === undefined ? undefined : { sizeBytes, keys: coprocessor["region-max-keys"] };
}

function troubleOf({ slow_score, stalled, usage }: DiskJson): DiskTrouble | undefined {
  if (stalled) return "stalled";
  if (usage === "AlreadyFull") return "full";
  if (slow_score >= SLOW_FROM) return "slow";
  return usage === "AlmostFull" ? "nearly full" : undefined;
}

export class StoreSurvey {
  private readonly known = new Map<string, { readonly untilMs: number; probe: Promise<Probe> }>();
  private silences: ReadonlyMap<number, Silence> = new Map();

  /** `tls`: how it connects to stores. */
  constructor(
    private readonly monotonicMs: () => number,
    private readonly tls: ClientTls | undefined,
    private readonly patience = (): number => 1,
  ) {}

  /** Asks all stores at once, so frozen ones cost the time of one question together. */
  async run<Store extends StoreRecord>(all: readonly Store[]): Promise<Surveyed<Store>[]> {
    const askedMs = this.monotonicMs();
    const probed = await Promise.all(all.map(async (store) => ({ store, ...(await this.probe(store)) })));
    const silent = probed.filter(({ health }) => health === "silent");
    this.silences = new Map(silent.map(({ store }) => [store.id, this.silenceOf(store)]));
    return probed.map((each) => {
      const { health, store } = each;
      const isUnheard = store.state === "Tombstone" || store.silenceMs > STORE_DISCONNECT_MS;
      // After a later heartbeat, only the way to its status address is blocked.
      const sinceMs = this.silences.get(store.id)?.sinceMs;
      const isGone = sinceMs !== undefined && askedMs - store.silenceMs <= sinceMs;
      return { isLost: health !== "answers" && (isUnheard || isGone), ...each };
    });
  }

  /** Asks the store with this status address for its limits; undefined if it does not tell them. */
  regionMax(address: string): Promise<RegionMax | undefined> {
    return this.read(address, "/config", questionMs(this.patience()), regionMaxOf);
  }

  private silenceOf({ id, startedMs }: StoreRecord): Silence {
    const before = this.silences.get(id);
    return before?.startedMs === startedMs ? before : { startedMs, sinceMs: this.monotonicMs() };
  }

  private async probe({ state, statusAddress }: StoreRecord): Promise<Probe> {
    if (statusAddress === "" || state === "Tombstone") {
      return { health: "unknown", leaderless: new Set() };
    }
    const nowMs = this.monotonicMs();
    for (const [address, { untilMs }] of this.known) if (untilMs <= nowMs) this.known.delete(address);
    const known = this.known.get(statusAddress);
    if (known !== undefined) return known.probe;
    const probe = this.probeAt(statusAddress);
    this.known.set(statusAddress, { untilMs: nowMs + FRESH_MS, probe });
    return probe;
  }

  private async probeAt(address: string): Promise<Probe> {
    const limitMs = questionMs(this.patience());
    const [{ answer, certificateEndMs }, { answer: ready }, leaderless, disk] = await Promise.all([
      askTwice(address, "/status", this.tls, limitMs),
      ask(address, "/ready?own", this.tls, limitMs),
      this.read(address, "/leaderless", limitMs, (ids: number[]) => new Set(ids)),
      this.read(address, "/disk", limitMs, (json: DiskJson) => ({
        disk: troubleOf(json),
        incomingBytes: Number(json.incoming_snapshot_bytes) || 0,
        appliedBytes: Number(json.applied_snapshot_bytes) || 0,
      })),
    ]);
    return {
      health: answer?.ok ? "answers" : "silent",
      obstacle: ready?.status === 503 ? ready.text.slice(0, OBSTACLE_CHARS_MAX) : undefined,
      leaderless: leaderless ?? new Set(),
      ...disk,
      certificateEndMs,
    };
  }

  private async read<Json, T>(
    address: string,
    path: string,
    limitMs: number,
    convert: (json: Json) => T,
  ): Promise<T | undefined> {
    const { answer } = await ask(address, path, this.tls, limitMs);
    try {
      return answer?.ok ? convert(JSON.parse(answer.text)) : undefined;
    } catch (error) {
      rethrowAssertion(error);
      // As with a store that does not answer, PD's word counts.
      return undefined;
    }
  }
}
