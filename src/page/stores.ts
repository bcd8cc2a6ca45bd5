/** Asks stores over HTTP on behalf of the page, which browsers let talk to its own server only. */
import { errorMessage, MIB } from "../base/index.js";
import type { StoreView } from "../pd/index.js";
import { askHttp, type ClientTls } from "../tls/index.js";
import type { Liveness } from "./availability.js";
import type { FromStores, Health, StoreJson } from "./web/types.js";

/**
 * A store that is silent for this long, twice, counts as dead: the page shows it within 5 s. Twice, because
 * this process may have been busy itself, or have used a connection that was just closed.
 */
const HEALTH_TIMEOUT_MS = 1000;
const HEALTH_TRIES = 2;
/** The questions for the disk and for Regions without a leader run beside those tries, and no longer than both. */
const QUESTION_TIMEOUT_MS = 2000;
/** Several open pages ask a store once. */
const HEALTH_FRESH_MS = 500;
const ANSWER_TIMEOUT_MS = 5000;
const ANSWER_BYTES_MAX = 8 * MIB;
/** PD calls a store Disconnected after so long without a heartbeat. */
const DISCONNECTED_MS = 20_000;
/** The slow score from which a disk is shown as slow. */
const SLOW_FROM = 50;

/** What a store has said about itself. */
interface Probe {
  readonly health: Health;
  readonly disk?: StoreJson["disk"];
  readonly leaderless: ReadonlySet<number>;
}

/** Since when a process has not answered. */
interface Silence {
  /** Tells the process from a later one of the same store. */
  readonly startedMs: number;
  readonly sinceMs: number;
}

export class StoreHttp {
  private readonly known = new Map<string, { readonly untilMs: number; probe: Promise<Probe> }>();
  private silences: ReadonlyMap<number, Silence> = new Map();

  /** `tls`: how it connects to stores. */
  constructor(
    private readonly monotonicMs: () => number,
    private readonly tls: ClientTls | undefined,
  ) {}

  /** Returns which stores run now, whatever PD knows: PD hears from a store every 10 s. */
  async survey(all: readonly StoreView[]): Promise<{ stores: StoreJson[]; liveness: Liveness }> {
    const askedMs = this.monotonicMs();
    const probed = await Promise.all(
      all.map(async (store) => ({ store, ...(await this.probe(store)) })),
    );
    const silent = probed.filter(({ health }) => health === "silent");
    this.silences = new Map(silent.map(({ store }) => [store.id, this.silenceOf(store)]));
    const stores = probed.map(({ disk, health, store }) => {
      const isUnheard = store.state === "Tombstone" || store.silenceMs > DISCONNECTED_MS;
      // After a later heartbeat, only the way to its status address is blocked.
      const sinceMs = this.silences.get(store.id)?.sinceMs;
      const isGone = sinceMs !== undefined && askedMs - store.silenceMs <= sinceMs;
      const isLost = health !== "answers" && (isUnheard || isGone);
      return { ...store, health, isLost, ...(disk && { disk }) };
    });
    const lost = new Set(stores.filter(({ isLost }) => isLost).map(({ id }) => id));
    // A store that has joined while the others were asked is not lost.
    const live = { has: (id: number): boolean => !lost.has(id) };
    const leaderless = new Map(probed.map((each) => [each.store.id, each.leaderless]));
    return { stores, liveness: { live, leaderless } };
  }

  private silenceOf({ id, startedMs }: StoreView): Silence {
    const before = this.silences.get(id);
    return before?.startedMs === startedMs ? before : { startedMs, sinceMs: this.monotonicMs() };
  }

  private async probe({ state, statusAddress }: StoreView): Promise<Probe> {
    if (statusAddress === "" || state === "Tombstone") {
      return { health: "unknown", leaderless: new Set() };
    }
    const nowMs = this.monotonicMs();
    for (const [address, { untilMs }] of this.known)
      if (untilMs <= nowMs) this.known.delete(address);
    const known = this.known.get(statusAddress);
    if (known !== undefined) return known.probe;
    const probe = Promise.all([
      this.healthAt(statusAddress),
      this.leaderlessAt(statusAddress),
      this.diskAt(statusAddress),
    ]).then(([health, leaderless, disk]) => ({ health, leaderless, disk }));
    this.known.set(statusAddress, { untilMs: nowMs + HEALTH_FRESH_MS, probe });
    return probe;
  }

  private async leaderlessAt(statusAddress: string): Promise<ReadonlySet<number>> {
    try {
      const signal = AbortSignal.timeout(QUESTION_TIMEOUT_MS);
      return new Set<number>(JSON.parse(await this.text(statusAddress, "/leaderless", signal)));
    } catch {
      // A store of an older version does not know this path; then PD's word counts.
      return new Set();
    }
  }

  private async diskAt(statusAddress: string): Promise<StoreJson["disk"]> {
    try {
      const text = await this.text(
        statusAddress,
        "/disk",
        AbortSignal.timeout(QUESTION_TIMEOUT_MS),
      );
      const disk: { stalled: boolean; slow_score: number } = JSON.parse(text);
      if (disk.stalled) return "stalled";
      return disk.slow_score >= SLOW_FROM ? "slow" : undefined;
    } catch {
      // A store of an older version does not watch its disk.
      return undefined;
    }
  }

  private async healthAt(statusAddress: string): Promise<Health> {
    for (let tries = 0; tries < HEALTH_TRIES; tries++) {
      try {
        await this.text(statusAddress, "/status", AbortSignal.timeout(HEALTH_TIMEOUT_MS));
        return "answers";
      } catch {
        // The reason does not matter: the store is asked again, or counts as silent.
      }
    }
    return "silent";
  }

  /** Returns a store's answer to GET `path`. Rejects with the reason when there is none. */
  private async text(statusAddress: string, path: string, signal: AbortSignal): Promise<string> {
    if (statusAddress === "") throw new Error("the store has no status address");
    try {
      const given = { signal, bytesMax: ANSWER_BYTES_MAX };
      const { ok, status, text } = await askHttp(statusAddress, path, given, this.tls);
      if (ok) return text;
      throw new Error(`${status} ${text.slice(0, 200)}`);
    } catch (error) {
      const reason = signal.aborted ? "no answer in time" : errorMessage(error);
      throw new Error(`${statusAddress}: ${reason}`);
    }
  }

  /** Sends the same request to several stores; each succeeds or fails by itself. */
  async all<T>(
    stores: readonly StoreView[],
    path: string,
    read: (text: string) => T = JSON.parse,
  ): Promise<FromStores<T>> {
    const present = stores.filter(({ state }) => state !== "Tombstone");
    const signal = AbortSignal.timeout(ANSWER_TIMEOUT_MS);
    const answers = present.map(async (store) => {
      try {
        return {
          id: store.id,
          value: read(await this.text(store.statusAddress, path, signal)),
        };
      } catch (error) {
        return { id: store.id, problem: errorMessage(error) };
      }
    });
    return { stores: await Promise.all(answers) };
  }
}
