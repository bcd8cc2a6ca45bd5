/** One store behind gRPC with a fake PD, and the single steps of transactions, for tests of its feed. */
import type { Client } from "@grpc/grpc-js";
import * as assert from "uvu/assert";
import { utf8 } from "../../../src/base/index.js";
import { keyFromRaw } from "../../../src/format/codec/index.js";
import { type cdcpb, fromBigInt, kvrpcpb, type rutilepb, toBigInt } from "../../../src/format/pb/index.js";
import type { Region } from "../../../src/format/region/index.js";
import { FEED_DEFAULTS, type FeedOptions } from "../../../src/store/storage/options/feed.js";
import { eventually } from "../eventually.js";
import { MetricValues } from "../metrics/values.js";
import { type Served, type ServedOptions, startServed, unary } from "../store/tikv_server.js";
import { EventFeedCall, WatchCall } from "./calls.js";

/** Values by key; null deletes the key. */
export type Changes = Readonly<Record<string, string | null>>;

export interface RigOptions extends ServedOptions {
  readonly feed?: Partial<FeedOptions>;
}

export const encoded = (key: string): Uint8Array => keyFromRaw(utf8(key));

export function mutationsOf(changes: Changes): kvrpcpb.IMutation[] {
  return Object.entries(changes).map(([key, value]) =>
    value === null
      ? { op: kvrpcpb.Op.Del, key: utf8(key) }
      : { op: kvrpcpb.Op.Put, key: utf8(key), value: utf8(value) },
  );
}

export class FeedRig {
  readonly client: Client;

  constructor(
    readonly served: Served,
    private readonly values: MetricValues,
  ) {
    this.client = served.connect();
  }

  get clusterId(): ReturnType<typeof fromBigInt> {
    return fromBigInt(this.served.fixture.store.clusterId);
  }

  metric(name: string): number {
    return this.values.scrape()[name] ?? 0;
  }

  /** Returns a new timestamp of PD. */
  ts(): bigint {
    return ++this.served.fixture.pd.nextTs;
  }

  regionOf(key = ""): Region {
    const holds = ({ startKey, endKey }: Region): boolean =>
      Buffer.compare(startKey, encoded(key)) <= 0 && (endKey.length === 0 || Buffer.compare(encoded(key), endKey) < 0);
    return this.served.fixture.store.regions().find(holds) as Region;
  }

  contextOf(key = ""): kvrpcpb.IContext {
    const { confVer, id, peers, version } = this.regionOf(key);
    const peer = { id: peers[0]?.id ?? 0, storeId: peers[0]?.storeId ?? 0 };
    return { ...this.served.context, regionId: id, regionEpoch: { confVer, version }, peer };
  }

  /** Returns the request of a TiCDC 8.5 for the region of `key`. */
  request(fields: cdcpb.IChangeDataRequest = {}, key = ""): cdcpb.IChangeDataRequest {
    const { confVer, id, version } = this.regionOf(key);
    const header = { clusterId: this.clusterId, ticdcVersion: "8.5.0" };
    return { header, regionId: id, regionEpoch: { confVer, version }, ...fields };
  }

  /** Opens a stream with one subscription. */
  feed(fields: cdcpb.IChangeDataRequest = {}, client = this.client): EventFeedCall {
    const call = new EventFeedCall(client);
    call.stream.write(this.request(fields));
    return call;
  }

  /** Opens a stream with one subscription from now on, and waits until that is initialized. */
  async liveFeed(fields: cdcpb.IChangeDataRequest = {}, client?: Client): Promise<EventFeedCall> {
    const call = this.feed({ checkpointTs: fromBigInt(this.ts()), ...fields }, client);
    assert.equal(await call.scanned(), ["INITIALIZED"]);
    return call;
  }

  /** Returns the fields with which a watch subscribes to the region of `key`. */
  watchOf(checkpointTs: bigint, key = ""): rutilepb.WatchRequest.ISubscribe {
    const { id, version } = this.regionOf(key);
    return { regionId: id, regionVersion: version, checkpointTs: fromBigInt(checkpointTs) };
  }

  /** Opens a stream with one watch. */
  watch(checkpointTs: bigint, fields: rutilepb.WatchRequest.ISubscribe = {}): WatchCall {
    const call = new WatchCall(this.client, this.clusterId);
    call.subscribe(1, { ...this.watchOf(checkpointTs), ...fields });
    return call;
  }

  /** Prewrites keys of one region, and returns the start_ts and the answer. */
  async prewrite(changes: Changes, fields: kvrpcpb.IPrewriteRequest = {}) {
    const [primary = ""] = Object.keys(changes);
    const startVersion = fields.startVersion ?? fromBigInt(this.ts());
    const request = {
      mutations: mutationsOf(changes),
      primaryLock: utf8(primary),
      lockTtl: 60_000,
    };
    // A new leader refuses requests until it has a lease and a timestamp.
    const answer = await eventually("the leader takes the prewrite", async () => {
      const context = { ...this.contextOf(primary), ...fields.context };
      const got = await unary(this.client, "KvPrewrite", {
        ...request,
        ...fields,
        context,
        startVersion,
      });
      return got.regionError === null && got;
    });
    assert.equal(answer.errors, []);
    return { startTs: toBigInt(startVersion), answer };
  }

  /** Commits keys of one region, and returns the commit_ts. */
  async commit(startTs: bigint, keys: readonly string[], commitTs = this.ts()): Promise<bigint> {
    const { error, regionError } = await unary(this.client, "KvCommit", {
      context: this.contextOf(keys[0]),
      startVersion: fromBigInt(startTs),
      commitVersion: fromBigInt(commitTs),
      keys: keys.map(utf8),
    });
    assert.equal([error, regionError], [null, null]);
    return commitTs;
  }

  async rollBack(startTs: bigint, keys: readonly string[]): Promise<void> {
    const { error, regionError } = await unary(this.client, "KvBatchRollback", {
      context: this.contextOf(keys[0]),
      startVersion: fromBigInt(startTs),
      keys: keys.map(utf8),
    });
    assert.equal([error, regionError], [null, null]);
  }

  /** Commits in one phase. `span` is both timestamps as the lines of a feed show them. */
  async put(changes: Changes, fields: kvrpcpb.IPrewriteRequest = {}) {
    const { answer, startTs } = await this.prewrite(changes, { tryOnePc: true, ...fields });
    const commitTs = toBigInt(answer.onePcCommitTs);
    assert.ok(commitTs > startTs, "committed in one phase");
    this.ts();
    return { startTs, commitTs, span: `${startTs}-${commitTs}` };
  }

  async split(key: string): Promise<void> {
    const request = { context: this.contextOf(key), splitKeys: [utf8(key)] };
    assert.is((await unary(this.client, "SplitRegion", request)).regionError, null);
    await eventually("both parts have a leader", () => {
      const { store } = this.served.fixture;
      return Buffer.compare(this.regionOf(key).startKey, encoded(key)) === 0 && store.leaderless().length === 0;
    });
  }
}

/** Runs `body` with a store whose feeds are resolved every 10 ms, unless the options say otherwise. */
export async function withRig(options: RigOptions, body: (rig: FeedRig) => Promise<void>): Promise<void> {
  const values = new MetricValues();
  const served = await startServed({
    ...options,
    storage: {
      ...options.storage,
      feed: { ...FEED_DEFAULTS, minTsIntervalMs: 10, ...options.feed },
    },
    deps: { metrics: values.registry, ...options.deps },
  });
  try {
    await body(new FeedRig(served, values));
  } finally {
    await served.stop();
  }
}
