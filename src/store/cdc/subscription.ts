/**
 * One subscription: which rows it wants, how far it is resolved, and the order of its events. It
 * waits, then scans while live rows already flow, then also gets resolved timestamps, and may end at
 * any time. Source: tikv components/cdc/src/delegate.rs Downstream.
 */
import { assert, compareBytes, type KeyRange, KIB, type TextSpan, textSpanOf } from "../../base/index.js";
import { keyFromRaw, keyTruncateTs } from "../../format/codec/index.js";
import type { Region } from "../../format/region/index.js";
import type { FeedChannel, HeldPlace } from "./channel.js";
import { feedKeyOf } from "./records.js";
import { Resolution } from "./resolution.js";
import { rowBytes } from "./rows.js";
import type { FeedEnd, FeedEvent, FeedRequest, FeedRow } from "./types.js";

/** The rows of one event take about this many bytes, unless a single row is larger. */
const EVENT_BYTES = 32 * KIB;

export class Subscription {
  /** The encoded keys that it covers. */
  readonly keys: KeyRange;
  readonly span: TextSpan;
  /** It is resolved only while the subscription is live. */
  readonly resolution: Resolution;
  /** The scan has the entries up to this index; live rows come from those above it. */
  scannedIndex = Number.POSITIVE_INFINITY;
  private _state: "waiting" | "scanning" | "live" | "ended" = "waiting";
  private _newestTs: bigint;
  private witness: Pick<FeedRow, "key" | "commitTs"> | undefined;

  constructor(
    readonly request: FeedRequest,
    region: Region,
    readonly channel: FeedChannel,
    ofWatch?: Resolution,
  ) {
    this.resolution = new Resolution(request, channel, ofWatch);
    this.keys = encodedPartIn(request.range, region);
    this.span = textSpanOf(this.keys);
    this._newestTs = request.checkpointTs;
  }

  get state(): "waiting" | "scanning" | "live" | "ended" {
    return this._state;
  }

  /** Whether a gap in its keys ends it. The writer of a log learns of gaps from PD, and TiCDC expects no such end. */
  get mindsGaps(): boolean {
    return this.request.isWatch && this.request.isForLog !== true;
  }

  /** Every commit at or below it has been queued; 0n before the first. */
  get resolvedTs(): bigint {
    return this.resolution.ts;
  }

  /** The greatest commit_ts of its rows, or its checkpoint if it has had none. */
  get newestTs(): bigint {
    return this._newestTs;
  }

  /** Returns whether the rows of a transaction with this txn_source are sent. */
  wantsSource(txnSource: bigint): boolean {
    return (txnSource & this.request.ignoredSources) === 0n;
  }

  /** Returns whether a commit is sent. TiCDC stops at one that is not above its checkpoint. */
  wantsCommit(commitTs: bigint, txnSource: bigint): boolean {
    const { checkpointTs, standing } = this.request;
    return (commitTs > checkpointTs || standing !== undefined) && this.wantsSource(txnSource);
  }

  /** Returns whether the value that a key has at the checkpoint is sent, given its expiry. */
  wantsStanding(expiresTs: bigint): boolean {
    const { checkpointTs, standing, untilTs = expiresTs } = this.request;
    if (expiresTs !== 0n && expiresTs <= checkpointTs) return false;
    return standing === "all" || (expiresTs !== 0n && expiresTs <= untilTs);
  }

  /** Notes a change at or below the checkpoint by its key with the timestamp. Repeating that changes nothing. */
  noteStanding(versionKey: Uint8Array, commitTs: bigint): void {
    if (commitTs > (this.witness?.commitTs ?? 0n)) this.witness = { key: new Uint8Array(versionKey), commitTs };
  }

  /** Begins the scan of a snapshot that holds the entries up to `appliedIndex`. */
  begin(appliedIndex: number): void {
    assert(this._state === "waiting", "a subscription scans once");
    this._state = "scanning";
    this.scannedIndex = appliedIndex;
  }

  /** Queues rows; `index` is that of their log entry, if they are live. */
  send(rows: readonly FeedRow[], index = 0): void {
    assert(this._state === "scanning" || this._state === "live", "rows follow the snapshot");
    for (const event of this.eventsOf(rows, index)) this.channel.push(event);
  }

  /** Like `send`, for rows that have waited. Even after its end they are due: a resolved timestamp may follow them. */
  sendAt(place: HeldPlace, rows: readonly FeedRow[], index: number): void {
    this.channel.fill(place, this.eventsOf(rows, index));
  }

  private eventsOf(rows: readonly FeedRow[], index: number): FeedEvent[] {
    const { isRaw, regionId, requestId } = this.request;
    const events: FeedEvent[] = [];
    let [from, bytes] = [0, 0];
    rows.forEach((row, at) => {
      if (row.commitTs > this._newestTs) this._newestTs = row.commitTs;
      bytes += rowBytes(row);
      if (bytes < EVENT_BYTES && at + 1 < rows.length) return;
      const part = rows.slice(from, at + 1);
      events.push({ type: "rows", requestId, regionId, rows: part, index: isRaw ? index : 0 });
      [from, bytes] = [at + 1, 0];
    });
    return events;
  }

  /** Says that the scan is complete. */
  initialize(): void {
    assert(this._state === "scanning", "a scan ends once");
    this._state = "live";
    const { regionId, requestId } = this.request;
    const witness = this.witness && {
      ...this.witness,
      key: feedKeyOf(keyTruncateTs(this.witness.key)).user,
    };
    this.channel.push({ type: "initialized", requestId, regionId, ...(witness && { witness }) });
  }

  /** Ends it; without `end`, the client is not told, because it has gone. */
  finish(end: FeedEnd | undefined): void {
    assert(this._state !== "ended", "a subscription ends once");
    this._state = "ended";
    this.resolution.close();
    const { regionId, requestId } = this.request;
    if (end !== undefined) this.channel.push({ type: "end", requestId, regionId, end });
  }
}

/** Returns the encoded keys of a range of user keys that lie in a region. It may hold none. */
function encodedPartIn({ start, end }: KeyRange, { startKey, endKey }: Region): KeyRange {
  const lower = keyFromRaw(start);
  const upper = end.length === 0 ? end : keyFromRaw(end);
  const endsInside = upper.length > 0 && (endKey.length === 0 || compareBytes(upper, endKey) < 0);
  return {
    start: compareBytes(lower, startKey) > 0 ? lower : startKey,
    end: endsInside ? upper : endKey,
  };
}
