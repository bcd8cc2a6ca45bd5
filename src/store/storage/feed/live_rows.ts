/**
 * Reads the rows of applied entries and queues them. Rows whose values are on the disk hold their places
 * in the queues meanwhile, so neither the event loop nor the next entry waits for them.
 */
import { KIB } from "../../../base/index.js";
import type { EntryRows, FeedChannel, RowsBySubscription, Subscription } from "../../cdc/index.js";
import type { DiskFailure } from "../region/disk_waits.js";
import type { RaftKv } from "../region/raft_kv.js";
import { TxnSnapshot } from "../txn/snapshot.js";
import type { WatchedRegion } from "./state.js";

/** The least size of an entry that waits, which bounds their number. */
const ENTRY_BYTES_MIN = 64 * KIB;

export interface LiveRowsDeps {
  readonly waitingMaxBytes: number;
  readonly kv: Pick<RaftKv, "snapshot" | "waits">;
  onSent(subscriptions: readonly Subscription[]): void;
  fail(region: WatchedRegion, error: unknown): void;
  /** Drops what waits in a channel, and ends its subscriptions. */
  shed(channel: FeedChannel): void;
}

export class LiveRows {
  private waitingBytes = 0;

  constructor(private readonly deps: LiveRowsDeps) {}

  /** Throws if the data cannot be read. */
  send(region: WatchedRegion, entry: EntryRows, entryBytes: number): void {
    const rows = entry.needsSnapshot ? this.read(region, entry) : entry.read();
    if (rows instanceof Promise) {
      void this.sendLater(region, entry, Math.max(entryBytes, ENTRY_BYTES_MIN), rows);
      return;
    }
    for (const [subscription, own] of rows) subscription.send(own, entry.index);
    this.deps.onSent(entry.touched);
  }

  private read(
    { peer }: WatchedRegion,
    entry: EntryRows,
  ): RowsBySubscription | Promise<RowsBySubscription | DiskFailure> {
    const { kv } = this.deps;
    const snapshot = kv.snapshot(peer);
    // Without room, a read that misses fails at once.
    const deadlineMs =
      this.waitingBytes < this.deps.waitingMaxBytes ? Number.POSITIVE_INFINITY : Number.NEGATIVE_INFINITY;
    return kv.waits.read(snapshot, deadlineMs, () => entry.read(new TxnSnapshot(snapshot)));
  }

  private async sendLater(
    region: WatchedRegion,
    { index, touched }: EntryRows,
    bytes: number,
    reading: Promise<RowsBySubscription | DiskFailure>,
  ): Promise<void> {
    const held = touched.map((to) => ({ to, place: to.channel.hold() }));
    this.waitingBytes += bytes;
    const rows = await reading.catch((error: unknown) => void this.deps.fail(region, error));
    this.waitingBytes -= bytes;
    for (const { place, to } of held) {
      if (rows !== undefined && !("error" in rows)) to.sendAt(place, rows.get(to) ?? [], index);
      else if (!place.isDropped) this.deps.shed(to.channel);
    }
    this.deps.onSent(touched);
  }
}
