/** The change feeds of all parts of a cluster, as one. */
import { bufferBytes } from "../../../base/config/index.js";
import { MIB } from "../../../base/index.js";
import type { Client } from "../../../client/index.js";
import { connectTool, type LogWatch, logFeedOf } from "../../../client/internal.js";
import type { SegmentBuilder } from "../log/segment.js";
import { packChanges } from "../log/segment.js";
import type { Part } from "../snapshot/manifest.js";
import { type Access, configOf, partsOf, TIDB_PREFIXES } from "../snapshot/parts.js";
import type { Keyspace } from "../snapshot/pd_state.js";

const WATCH_BYTES_MIN = 4 * MIB;

interface Followed {
  readonly part: Part;
  readonly client: Client;
  readonly watch: LogWatch;
}

/** Returns the parts that have a change feed. In API V1, transactions may begin at any time. */
export function loggedParts(access: Access, keyspaces: readonly Keyspace[]): readonly Part[] {
  const { mode } = access;
  const all = partsOf({ ...access, hasTransactions: mode !== "V1TTL" }, keyspaces);
  return all.filter(({ kind }) => kind !== "etcd" && (kind !== "raw" || mode === "V2"));
}

export class FeedTail {
  private constructor(private readonly followed: readonly Followed[]) {}

  /** Resolves when the stores have sent what has changed after `since`. Throws WatchTooOldError. */
  static async open(access: Access, parts: readonly Part[], since: bigint): Promise<FeedTail> {
    // The watches share this memory. What does not fit is read again from the stores.
    const watchBytes = Math.max(WATCH_BYTES_MIN, bufferBytes("backupChanges") / Math.max(2, parts.length));
    const followed: Followed[] = [];
    for (const part of parts) {
      const client = await connectTool(configOf(access, part), part.kind === "raw" ? "raw" : "txn");
      const feed = logFeedOf(client, packChanges);
      const ranges = part.kind === "tidb" ? TIDB_PREFIXES.map((prefix) => ({ prefix })) : [{}];
      for (const range of ranges) followed.push({ part, client, watch: feed.watch(range, since, watchBytes) });
    }
    const tail = new FeedTail(followed);
    try {
      await Promise.all(followed.map(({ watch }) => watch.ready));
      return tail;
    } catch (error) {
      await tail.close();
      throw error;
    }
  }

  /** Stays the same while all changes arrive live; see OpenWatch.liveRun. */
  get liveRun(): string | undefined {
    const runs = this.followed.map(({ watch }) => watch.liveRun);
    return runs.includes(undefined) ? undefined : runs.join();
  }

  /** Adds the changes up to the timestamp that all parts have reached, and returns that; undefined without parts. */
  collect(builder: SegmentBuilder): bigint | undefined {
    let least: bigint | undefined;
    for (const { watch } of this.followed) {
      const resolvedTs = watch.resolvedTs;
      if (least === undefined || resolvedTs < least) least = resolvedTs;
    }
    for (const { part, watch } of this.followed) {
      for (const { value } of watch.take(least ?? 0n)) builder.add(part, value as Uint8Array);
    }
    return least;
  }

  onChanges(listener: () => void): void {
    for (const { watch } of this.followed) watch.onQueued(listener);
  }

  hurry(ts: bigint): void {
    for (const { watch } of this.followed) watch.hurry(ts);
  }

  async close(): Promise<void> {
    await Promise.all([...new Set(this.followed.map(({ client }) => client))].map((client) => client.close()));
  }
}
