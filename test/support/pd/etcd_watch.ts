/** A watch stream of an etcd or a PD as text, so that two servers can be compared. */
import type { ClientDuplexStream } from "@grpc/grpc-js";
import { utf8, utf8Decode } from "../../../src/base/index.js";
import { type etcdserverpb, mvccpb } from "../../../src/format/pb/index.js";
import { eventually } from "../eventually.js";
import type { PdTestClient } from "./embedded.js";

const { DELETE } = mvccpb.Event.EventType;

const pairText = ({ createRevision, key, lease, modRevision, value, version }: mvccpb.KeyValue) =>
  `${utf8Decode(key)}=${utf8Decode(value)} ${createRevision},${modRevision},${version},${lease}`;

/** An event on one line. */
export function eventText({ kv, prevKv, type }: mvccpb.Event): string {
  const text = kv === null ? "" : pairText(kv);
  const old = prevKv === null ? "" : ` was ${pairText(prevKv)}`;
  return `${type === DELETE ? "delete" : "put"} ${text}${old}`;
}

export class EtcdWatch {
  private readonly stream: ClientDuplexStream<etcdserverpb.IWatchRequest, etcdserverpb.WatchResponse>;
  /** What each watch got and `take` has not returned. */
  private readonly lines = new Map<number, string[]>();
  /** Responses that were one part of several. */
  fragments = 0;

  constructor(client: PdTestClient) {
    this.stream = client.duplex("etcdserverpb.Watch", "Watch");
    this.stream.on("error", () => {});
    this.stream.on("data", (response) => this.add(response));
  }

  create(key: string, more: etcdserverpb.IWatchCreateRequest = {}): void {
    this.stream.write({ createRequest: { key: utf8(key), ...more } });
  }

  cancel(watchId: number): void {
    this.stream.write({ cancelRequest: { watchId } });
  }

  askProgress(): void {
    this.stream.write({ progressRequest: {} });
  }

  /** Resolves with the next `count` lines of a watch: events and what happened to it. */
  async take(watchId: number, count: number): Promise<string[]> {
    const found = (): string[] => this.lines.get(watchId) ?? [];
    await eventually(`${count} lines of watch ${watchId}`, () => found().length >= count);
    return found().splice(0, count);
  }

  /** How many lines of a watch wait. */
  count(watchId: number): number {
    return this.lines.get(watchId)?.length ?? 0;
  }

  stopReading(): void {
    this.stream.pause();
  }

  readOn(): void {
    this.stream.resume();
  }

  close(): void {
    this.stream.cancel();
  }

  private add(response: etcdserverpb.WatchResponse): void {
    const { cancelReason, canceled, compactRevision, created, events, fragment } = response;
    const id = Number(response.watchId);
    const lines = this.lines.get(id) ?? [];
    this.lines.set(id, lines);
    if (fragment) this.fragments++;
    lines.push(...events.map(eventText));
    const isQuiet = events.length === 0 && !created && !canceled;
    if (created) lines.push(canceled ? `refused: ${cancelReason}` : "created");
    else if (canceled) lines.push(`canceled, compacted ${compactRevision}`);
    if (isQuiet) lines.push(`at ${response.header?.revision}`);
  }
}
