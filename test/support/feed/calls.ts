/** Clients of the two protocols of the change feed, which keep what they get as lines of text. */
import { type Client, type ClientDuplexStream, Metadata, type StatusObject } from "@grpc/grpc-js";
import { utf8Decode } from "../../../src/base/index.js";
import {
  cdcpb,
  type MethodInfo,
  methodDefinition,
  methodInfo,
  rutilepb,
  toBigInt,
  toNearestNumber,
  toNumber,
} from "../../../src/format/pb/index.js";
import { eventually } from "../eventually.js";

/** No store has this region. Its refusal shows that all earlier events have arrived. */
const NO_REGION = 999_999_999;

/** Returns bytes as text, and a long value as its first character and its length. */
function shown(bytes: Uint8Array): string {
  return bytes.length > 32 ? `${utf8Decode(bytes.subarray(0, 1))}*${bytes.length}` : utf8Decode(bytes);
}

export interface Resolved {
  readonly regionId: number;
  readonly requestId: number;
  readonly ts: bigint;
}

abstract class FeedCall<Request, Response> {
  readonly stream: ClientDuplexStream<Request, Response>;
  readonly messages: Response[] = [];
  readonly resolved: Resolved[] = [];
  readonly status: Promise<StatusObject>;
  protected lines: string[] = [];
  protected barriers = 0;

  constructor(client: Client, info: MethodInfo<Request, unknown, never, Response>, metadata: Metadata) {
    const { path, requestSerialize, responseDeserialize } = methodDefinition(info);
    this.stream = client.makeBidiStreamRequest(path, requestSerialize, responseDeserialize, metadata);
    this.stream.on("data", (message: Response) => {
      this.messages.push(message);
      this.onMessage(message);
    });
    this.stream.on("error", () => {});
    this.status = new Promise((resolve) => this.stream.on("status", resolve));
  }

  /** Returns the lines since the last call, once all that the store has queued so far is here. */
  async take(): Promise<string[]> {
    const before = this.barriers;
    this.stream.write(this.barrier());
    await eventually("the store's earlier events", () => this.barriers > before);
    return this.lines.splice(0);
  }

  /** Returns the lines since the last call, once `count` of them are INITIALIZED or an end. */
  async scanned(count = 1): Promise<string[]> {
    const isLast = (line: string): boolean => /^(INITIALIZED|END)/.test(line);
    await eventually("the end of a scan", () => this.lines.filter(isLast).length >= count);
    return this.lines.splice(0);
  }

  /** Resolves with the first resolved timestamp that is at least `ts`. */
  reaches(ts: bigint, regionId?: number): Promise<Resolved> {
    const fits = (one: Resolved): boolean => one.ts >= ts && (regionId ?? one.regionId) === one.regionId;
    return eventually(`resolved timestamp ${ts}`, () => this.resolved.find(fits));
  }

  /** Resolves with the resolved timestamp of a round that has begun after this call. */
  async nextResolved(): Promise<bigint> {
    this.lines = await this.take();
    const count = this.resolved.length + 3;
    await eventually("further resolved timestamps", () => this.resolved.length >= count);
    return (this.resolved.at(-1) as Resolved).ts;
  }

  protected abstract onMessage(message: Response): void;
  protected abstract barrier(): Request;
}

function rowLine(row: cdcpb.Event.Row): string {
  const type = cdcpb.Event.LogType[row.type] as string;
  if (row.type === cdcpb.Event.LogType.INITIALIZED) return type;
  const op = ["", " put", " delete"][row.opType];
  const value = row.value.length === 0 ? "" : `=${shown(row.value)}`;
  const old = row.oldValue.length === 0 ? "" : ` old=${shown(row.oldValue)}`;
  const [startTs, commitTs] = [toBigInt(row.startTs), toBigInt(row.commitTs)];
  return `${type}${op} ${shown(row.key)}${value}${old} ${startTs}${commitTs === 0n ? "" : `-${commitTs}`}`;
}

/** Returns the name of the one field of an error that is set. */
function errorName(error: object): string {
  return Object.entries(error).find(([, value]) => typeof value === "object" && value !== null)?.[0] ?? "";
}

/** A call of EventFeed, or of EventFeedV2 if it has features. */
export class EventFeedCall extends FeedCall<cdcpb.IChangeDataRequest, cdcpb.ChangeDataEvent> {
  readonly rows: cdcpb.Event.Row[] = [];
  readonly errors: cdcpb.Error[] = [];

  constructor(client: Client, features?: string, metadata = new Metadata()) {
    if (features) metadata.set("features", features);
    const method = features === undefined ? "EventFeed" : "EventFeedV2";
    super(client, methodInfo("cdcpb.ChangeData", method), metadata);
  }

  protected barrier(): cdcpb.IChangeDataRequest {
    return { regionId: NO_REGION };
  }

  protected onMessage({ events, resolvedTs }: cdcpb.ChangeDataEvent): void {
    for (const region of resolvedTs?.regions ?? []) {
      const [requestId, ts] = [toNumber(resolvedTs?.requestId ?? 0), toBigInt(resolvedTs?.ts ?? 0)];
      this.resolved.push({ regionId: toNumber(region), requestId, ts });
    }
    for (const event of events) {
      const [regionId, requestId] = [toNearestNumber(event.regionId), toNumber(event.requestId)];
      if (regionId === NO_REGION) this.barriers++;
      else if (event.error) {
        this.errors.push(event.error);
        this.lines.push(`END ${errorName(event.error)}`);
      } else if (event.entries) {
        for (const row of event.entries.entries) {
          this.rows.push(row);
          this.lines.push(rowLine(row));
        }
      } else this.resolved.push({ regionId, requestId, ts: toBigInt(event.resolvedTs ?? 0) });
    }
  }
}

function changeLine({ commitTs, current, key, previous }: rutilepb.WatchChange): string {
  const change = current ? `put ${shown(key)}=${shown(current.value)}` : `delete ${shown(key)}`;
  return `${change}${previous ? ` old=${shown(previous.value)}` : ""} ${toBigInt(commitTs)}`;
}

/** A call of Watch. */
export class WatchCall extends FeedCall<rutilepb.IWatchRequest, rutilepb.WatchResponse> {
  readonly events: rutilepb.WatchEvent[] = [];

  constructor(
    client: Client,
    private readonly clusterId: rutilepb.WatchRequest.ISubscribe["clusterId"],
    metadata = new Metadata(),
  ) {
    super(client, methodInfo("rutilepb.ChangeFeed", "Watch"), metadata);
  }

  subscribe(watchId: number, fields: rutilepb.WatchRequest.ISubscribe): void {
    this.stream.write({ watchId, subscribe: { clusterId: this.clusterId ?? 0, ...fields } });
  }

  protected barrier(): rutilepb.IWatchRequest {
    return { subscribe: { clusterId: this.clusterId ?? 0, regionId: NO_REGION } };
  }

  protected onMessage({ events }: rutilepb.WatchResponse): void {
    for (const event of events) {
      const [regionId, requestId] = [toNumber(event.regionId), toNumber(event.watchId)];
      const ts = toBigInt(event.resolvedTs);
      if (regionId === NO_REGION) {
        this.barriers++;
        continue;
      }
      this.events.push(event);
      if (ts > 0n) this.resolved.push({ regionId, requestId, ts });
      if (event.isInitialized) this.lines.push("INITIALIZED");
      if (event.end) this.lines.push(`END ${rutilepb.WatchEnd.Reason[event.end.reason]}`);
      for (const change of event.changes) this.lines.push(changeLine(change));
    }
  }
}
