/**
 * The neighbours of this store, which are the stores that share a region with it, and the beats that it
 * exchanges with them. Not here: what a beat proves (neighbour.ts), what peers make of it (fsm/failover.ts).
 */
import { assert, type Clock, type Logger, leaseTimeMs, type MetricsRegistry } from "../../../base/index.js";
import type { Region } from "../../../format/region/index.js";
import type { RaftMessage } from "../wire/message.js";
import type { Transport } from "../wire/transport.js";
import { AILMENT, addsAilment, describeAilments } from "./ailments.js";
import { beatMessage, beatOf } from "./beat.js";
import { Neighbour, type OwnProcess } from "./neighbour.js";

/** Every so many ticks, silent stores that share no region any more are forgotten. */
const FORGET_TICKS = 100;

export interface LivenessDeps {
  readonly storeId: number;
  readonly own: OwnProcess;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly transport: Transport;
  regions(): Iterable<Region>;
  /** Called once: from then on `tick` is due. A store that is alone needs no timer. */
  onFirstNeighbour(): void;
  /** Called when leases have become shorter than they were said to be. */
  onLeasesCut(): void;
  /** Called whenever a store has gone, has become alive, or has restarted. */
  onChanged(storeId: number): void;
  /** Called when the leaders of this store should begin to move to that one. */
  onRelief(storeId: number): void;
  /** Called when `isSteppingAside` has changed. */
  onSteppingAside(): void;
}

export class StoreLiveness {
  private readonly neighbours = new Map<number, Neighbour>();
  private ticks = 0;
  private hasMet = false;
  private _isSteppingAside = false;
  private _fullStoreIds: readonly number[] = [];

  constructor(private readonly deps: LivenessDeps) {}

  /** A store that has not been heard yet is neither alive nor gone. */
  isAlive(storeId: number): boolean {
    return this.neighbours.get(storeId)?.state === "alive";
  }

  isGone(storeId: number): boolean {
    return this.neighbours.get(storeId)?.state === "gone";
  }

  get hasNeighbours(): boolean {
    return this.neighbours.size > 0;
  }

  /** Whether this store's disk hangs while that of another works, which has given this one up. */
  get isLeftOut(): boolean {
    if (!this.deps.own.isStalled()) return false;
    return [...this.neighbours.values()].some(({ isHeard, state }) => isHeard && state === "gone");
  }

  /** Whether this store is sick, and another one can relieve it. */
  get isSteppingAside(): boolean {
    return this._isSteppingAside;
  }

  /** The live neighbours that have no room for writes. */
  get fullStoreIds(): readonly number[] {
    return this._fullStoreIds;
  }

  canRelieve(storeId: number): boolean {
    return this.neighbours.get(storeId)?.canRelieve === true;
  }

  /** Whether a store has an ailment that this one has not. */
  isSicker(storeId: number): boolean {
    return addsAilment(this.deps.own.ailments() ?? 0, this.neighbours.get(storeId)?.ailments ?? 0);
  }

  /** Makes neighbours of the stores of a region. */
  meet({ peers }: Region): void {
    for (const { storeId } of peers) if (storeId !== this.deps.storeId) this.neighbour(storeId);
  }

  neighbour(storeId: number): Neighbour {
    const known = this.neighbours.get(storeId);
    if (known !== undefined) return known;
    const neighbour = new Neighbour(storeId, this.deps.own);
    this.neighbours.set(storeId, neighbour);
    if (!this.hasMet) this.deps.onFirstNeighbour();
    this.hasMet = true;
    return neighbour;
  }

  onBeat(message: RaftMessage): void {
    const { clock, own, transport } = this.deps;
    const { storeId } = message.fromPeer;
    const beat = beatOf(message);
    if (beat === undefined || storeId === this.deps.storeId) return;
    const neighbour = this.neighbour(storeId);
    if (!neighbour.isBinding) this.deps.onLeasesCut();
    const isNews = neighbour.isNews(beat);
    const hasChanged = neighbour.onBeat(beat, leaseTimeMs(clock));
    if (isNews || hasChanged) transport.reconnect?.(storeId);
    // A store with a shorter timeout needs support more often than this one beats.
    if (isNews || hasChanged || beat.timeoutMs < own.timeoutMs) {
      this.send(neighbour);
      transport.flush();
    }
    if (hasChanged) this.onChanged(neighbour);
  }

  /** Gives silent neighbours up, and sends a beat to each. */
  tick(): void {
    if (++this.ticks % FORGET_TICKS === 0) this.forgetStrangers();
    for (const neighbour of this.neighbours.values()) {
      if (neighbour.tick()) this.onChanged(neighbour);
      this.send(neighbour);
    }
    this.deps.transport.flush();
    this.compareAilments();
  }

  bindMetrics(registry: MetricsRegistry): void {
    const aside = registry.gauge({
      name: "rutile_raftstore_stepping_aside",
      help: "1 while the store passes its leaders on, because it cannot do their work and another store can.",
    });
    const gauge = registry.gauge({
      name: "rutile_raftstore_neighbours",
      help: "Stores that share a region with this one, by what their beats show.",
      labelNames: ["state"],
    });
    registry.onCollect(() => {
      aside.set(Number(this.isSteppingAside));
      const counts = { alive: 0, gone: 0, unknown: 0 };
      for (const { state } of this.neighbours.values()) counts[state]++;
      for (const [state, count] of Object.entries(counts)) gauge.set(count, { state });
    });
  }

  private compareAilments(): void {
    const { logger, own } = this.deps;
    const neighbours = [...this.neighbours.values()];
    const isFull = ({ ailments = 0 }: Neighbour): boolean => (ailments & AILMENT.diskFull) !== 0;
    this._fullStoreIds = neighbours.filter(isFull).map(({ storeId }) => storeId);
    const newlyAble = neighbours.filter((neighbour) => neighbour.compare());
    if (neighbours.some(({ canRelieve }) => canRelieve) !== this._isSteppingAside) {
      this._isSteppingAside = !this._isSteppingAside;
      const reason = describeAilments(own.ailments() ?? 0);
      if (this._isSteppingAside) logger.warn("this store passes its leaders to other stores", { reason });
      else logger.info("this store no longer passes its leaders on");
      this.deps.onSteppingAside();
    }
    for (const { storeId } of newlyAble) this.deps.onRelief(storeId);
  }

  private send(neighbour: Neighbour): void {
    const { clock, storeId, transport } = this.deps;
    transport.send(beatMessage(storeId, neighbour.storeId, neighbour.beat(leaseTimeMs(clock))));
  }

  private onChanged({ isHeard, state, storeId }: Neighbour): void {
    const { logger } = this.deps;
    assert(state !== "unknown", "peers hear only of stores that are alive or gone");
    if (state === "alive") logger.info("another store is alive", { store_id: storeId });
    else {
      const reason = isHeard ? "it does not hear this store, or a disk hangs" : "it is silent";
      logger.warn("another store is gone", { store_id: storeId, reason });
    }
    this.deps.onChanged(storeId);
  }

  private forgetStrangers(): void {
    const silent = new Set<number>();
    for (const { isHeard, storeId } of this.neighbours.values()) if (!isHeard) silent.add(storeId);
    if (silent.size === 0) return;
    for (const { peers } of this.deps.regions()) for (const { storeId } of peers) silent.delete(storeId);
    for (const storeId of silent) this.neighbours.delete(storeId);
  }
}
