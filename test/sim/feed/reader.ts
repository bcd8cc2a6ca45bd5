/**
 * A consumer of the feed of a range. It divides the range into spans, one for each region, and keeps a
 * resolved timestamp for each. When a subscription ends, it drops the changes above that timestamp and
 * subscribes again from it. Each event must keep the order that TiCDC insists on.
 */
import { compareBytes, type KeyRange, type Prng, toHex } from "../../../src/base/index.js";
import type { PdPort } from "../../../src/client/ports.js";
import { keyFromRaw, keyToRaw } from "../../../src/format/codec/index.js";
import type { SimCluster } from "../cluster/cluster.js";
import type { SimHost } from "../machine/host.js";
import { exponential } from "../options.js";
import { type FeedConnection, openFeed } from "./connection.js";
import type { Dialect, EventSink } from "./dialects.js";
import type { Change } from "./model.js";
import { ticdcFailure } from "./ticdc_checks.js";

const RETRY_MEAN_US = 100_000;
const SLOW_READ_MEAN_US = 1_500_000;
/** The subscriptions of a reader share this id where they can, so that they form one watch. */
const SHARED_ID = 1;

/** A part of the range. All its changes up to `resolvedTs` have been accepted. */
export interface Span {
  range: KeyRange;
  resolvedTs: bigint;
}

/** Changes that a reader has done without, because it was told that GC had passed them. */
export interface Gap {
  readonly range: KeyRange;
  readonly upToTs: bigint;
}

export interface ReaderDeps {
  readonly cluster: SimCluster;
  readonly host: SimHost;
  readonly pd: PdPort;
  readonly prng: Prng;
  readonly dialect: Dialect;
  readonly range: KeyRange;
  readonly isRaw: boolean;
  readonly onInitialized: () => void;
}

interface Link {
  readonly connection: FeedConnection;
  /** By id and region. */
  readonly subscribed: Map<string, Subscribed>;
}

/** One subscription of a span. */
class Subscribed implements EventSink {
  isInitialized = false;
  private resolvedTs = 0n;
  private pending: Change[] = [];
  private readonly seen = new Set<string>();

  constructor(
    private readonly reader: FeedReader,
    readonly span: Span,
    readonly ids: readonly [id: number, regionId: number],
    private readonly forget: () => void,
  ) {}

  onChange(change: Change): void {
    const { commitTs, key } = change;
    const { range, resolvedTs } = this.span;
    const name = `the commit of ${key} at ${commitTs}`;
    if (commitTs <= resolvedTs) throw ticdcFailure(`${name} is not above ${resolvedTs}`);
    if (!holds(range, key)) throw ticdcFailure(`${name} lies outside of the range`);
    if (this.seen.has(name)) throw ticdcFailure(`${name} comes twice`);
    this.seen.add(name);
    this.pending.push(change);
    this.reader.onSeen(commitTs);
  }

  onInitialized(): void {
    if (this.isInitialized) throw ticdcFailure("a subscription is initialized twice");
    this.isInitialized = true;
    this.reader.deps.onInitialized();
  }

  onResolved(ts: bigint): void {
    if (!this.isInitialized) throw ticdcFailure("a resolved timestamp precedes the end of the scan");
    if (ts < this.resolvedTs) throw ticdcFailure(`${ts} follows the resolved ${this.resolvedTs}`);
    this.resolvedTs = ts;
    if (ts <= this.span.resolvedTs) return;
    this.span.resolvedTs = ts;
    this.reader.accepted.push(...this.pending.filter(({ commitTs }) => commitTs <= ts));
    this.pending = this.pending.filter(({ commitTs }) => commitTs > ts);
  }

  onEnd(reason: string, safePoint?: bigint): void {
    const { reader, span } = this;
    this.forget();
    reader.ends.set(reason, (reader.ends.get(reason) ?? 0) + 1);
    if (safePoint !== undefined) {
      if (safePoint <= span.resolvedTs) throw ticdcFailure(`${span.resolvedTs} is refused in vain`);
      reader.gaps.push({ range: span.range, upToTs: safePoint });
      span.resolvedTs = safePoint;
    }
    reader.retry(span);
  }
}

/** Returns whether a range holds a key that is given in hex. */
export function holds({ start, end }: KeyRange, key: string): boolean {
  return toHex(start) <= key && (end.length === 0 || key < toHex(end));
}

export class FeedReader {
  readonly spans: Span[];
  /** The changes that a resolved timestamp has passed. */
  readonly accepted: Change[] = [];
  readonly gaps: Gap[] = [];
  /** How often subscriptions have ended, by reason. */
  readonly ends = new Map<string, number>();
  /** Whether it now and then reads slowly, or unsubscribes. */
  isErratic = true;
  private readonly links = new Map<number, Link>();
  private lastId = SHARED_ID;
  private askedTs = 0n;

  constructor(readonly deps: ReaderDeps) {
    this.spans = [{ range: deps.range, resolvedTs: 0n }];
  }

  /** The least resolved timestamp of its spans. */
  get resolvedTs(): bigint {
    return this.spans.map(({ resolvedTs }) => resolvedTs).reduce((a, b) => (a < b ? a : b));
  }

  start(): void {
    for (const span of this.spans) void this.subscribe(span);
  }

  /** Gives up one subscription, which then begins anew. */
  unsubscribeOne(): void {
    const all = [...this.links.values()].flatMap(({ connection, subscribed }) =>
      [...subscribed.values()].map(({ ids }) => ({ connection, ids })),
    );
    if (all.length === 0) return;
    const { connection, ids } = this.deps.prng.pick(all);
    connection.send(this.deps.dialect.unsubscribe(...ids));
  }

  retry(span: Span): void {
    const { host, prng } = this.deps;
    host.afterUs(exponential(prng, RETRY_MEAN_US), () => void this.subscribe(span));
  }

  /** Asks all stores to resolve a change soon, as a watch that delivers in order has to. */
  onSeen(commitTs: bigint): void {
    const { dialect, prng } = this.deps;
    if (dialect.advance === undefined || commitTs <= this.askedTs || !prng.ratio(1, 8)) return;
    this.askedTs = commitTs;
    const request = dialect.advance(SHARED_ID, commitTs);
    for (const { connection } of this.links.values()) connection.send(request);
  }

  private async subscribe(span: Span): Promise<void> {
    const { dialect, isRaw, pd } = this.deps;
    const found = await pd.getRegion(keyFromRaw(span.range.start));
    const region = found.ok ? found.value : undefined;
    if (region?.leader === undefined) return this.retry(span);
    if (region.endKey.length > 0) this.cut(span, keyToRaw(region.endKey));
    const { connection, subscribed } = this.linkTo(region.leader.storeId);
    const { id: regionId, version } = region;
    const id = subscribed.has(`${SHARED_ID} ${regionId}`) ? ++this.lastId : SHARED_ID;
    const name = `${id} ${regionId}`;
    subscribed.set(name, new Subscribed(this, span, [id, regionId], () => subscribed.delete(name)));
    const { range, resolvedTs: checkpointTs } = span;
    connection.send(dialect.subscribe({ id, regionId, version, checkpointTs, range, isRaw }));
  }

  /** Makes a span of its own of the keys from `at` on, if the span has any. */
  private cut(span: Span, at: Uint8Array): void {
    const { start, end } = span.range;
    if (end.length > 0 && compareBytes(end, at) <= 0) return;
    const rest = { range: { start: at, end }, resolvedTs: span.resolvedTs };
    span.range = { start, end: at };
    this.spans.push(rest);
    void this.subscribe(rest);
  }

  private linkTo(storeId: number): Link {
    const known = this.links.get(storeId);
    if (known !== undefined) return known;
    const { cluster, dialect, host, prng } = this.deps;
    const subscribed = new Map<string, Subscribed>();
    const sinkOf = (id: number, regionId: number): Subscribed => {
      const sink = subscribed.get(`${id} ${regionId}`);
      if (sink === undefined) throw ticdcFailure(`request ${id} has no region ${regionId}`);
      return sink;
    };
    const connection = openFeed(cluster, host, storeId, dialect.method, {
      onMessage: (message) => dialect.read(message, sinkOf),
      onBroken: () => {
        this.links.delete(storeId);
        for (const one of [...subscribed.values()]) one.onEnd("broken");
      },
      readUs: () => (this.isErratic && prng.ratio(1, 100) ? exponential(prng, SLOW_READ_MEAN_US) : 0),
    });
    const link = { connection, subscribed };
    this.links.set(storeId, link);
    return link;
  }
}
