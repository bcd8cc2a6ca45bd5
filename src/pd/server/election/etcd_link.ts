/** Transactions on the etcd that several PDs share, below the prefix of their cluster. */
import { type Client, Metadata } from "@grpc/grpc-js";
import { EMPTY_BYTES, nextKey, type Result, TikvError, utf8, utf8Decode } from "../../../base/index.js";
import { monotonicMs, startDeadline } from "../../../base/timers/index.js";
import {
  deserializer,
  etcdserverpb,
  type MethodInfo,
  methodInfo,
  type mvccpb,
  serializer,
} from "../../../format/pb/index.js";
import { type CallFailure, callUnary, openChannel } from "../../../pd_client/index.js";
import { onSession } from "../../../rpc/grpc/index.js";
import type { ClientTls } from "../../../rpc/tls/index.js";
import { EtcdLogin, type EtcdUser } from "./etcd_login.js";
import { EtcdMembers, type EtcdWatch, type EtcdWire } from "./etcd_members.js";
import { Slowness } from "./slowness.js";
import { TOO_MANY_BYTES, TOO_MANY_OPS } from "./txn_limits.js";

export interface EtcdOptions {
  /** host:port of its members. */
  readonly endpoints: readonly string[];
  /** All keys of this cluster begin with it. */
  readonly prefix: string;
  /** `lease`: after this long without a sign of the leader another PD takes over, ms. */
  readonly leaseMs: number;
  readonly tls: ClientTls | undefined;
  /** For an etcd that has users. */
  readonly user?: EtcdUser | undefined;
  /** Whether each PD runs a member of its own name, which is its only endpoint. */
  readonly isOwn?: boolean;
}

/** PERSISTED, in a directory whose data has moved: names an etcd and a cluster's keys in it. */
export function placeOf({ endpoints, isOwn, prefix }: EtcdOptions): string {
  // An own member has another port at each start.
  return `${isOwn === true ? "this host" : endpoints.join(",")}${prefix}`;
}

export const MAKE_ROOM =
  "free space with `etcdctl compaction`, `defrag` and `alarm disarm`, and start etcd with " +
  "--auto-compaction-retention=1h (docs/operate/recovery.md, When etcd fills up)";

/** What to do about the refusals of etcd that waiting does not cure. */
const ADVICE: readonly (readonly [refusal: RegExp, advice: string])[] = [
  [/database space exceeded/, MAKE_ROOM],
  [/user name is empty|authentication failed/, "check etcd.username and etcd.password-path"],
  [/permission denied/, "give PD's user a role with readwrite for the keys below etcd.prefix"],
  [TOO_MANY_OPS, "start etcd with a --max-txn-ops of 4 or more"],
  [TOO_MANY_BYTES, "start etcd with a --max-request-bytes of 300000 or more"],
];

export type EtcdOp = etcdserverpb.IRequestOp;

const TXN = methodInfo("etcdserverpb.KV", "Txn");
const WATCH = methodInfo("etcdserverpb.Watch", "Watch");
export const STATUS = methodInfo("etcdserverpb.Maintenance", "Status");
const { CompareResult, CompareTarget } = etcdserverpb.Compare;
/** Keys of one answer while a folder is read. */
const PAGE_KEYS = 2000;
const PAGE_TIMEOUT_MS = 10_000;
/** Outlasts an election of etcd. */
const TIMEOUT_MIN_MS = 3000;
/** No such key exists. */
const PROBE_PATH = "/probe";

export class EtcdLink {
  readonly slowness: Slowness;
  /** Whether a transaction may wait beyond its time-out for an etcd that may only be slow. */
  isPatient = false;
  /** Whether the last transaction has failed, or has needed patience. */
  private wasLate = false;
  private readonly monotonicMs: () => number;
  private readonly channels: readonly Client[];
  /** Ends the newest watch on a channel. */
  private readonly endWatch = new Map<Client, () => void>();
  private readonly members: EtcdMembers;
  private readonly login: EtcdLogin | undefined;

  /** `wire` takes the place of gRPC in a simulation. */
  constructor(
    readonly options: EtcdOptions,
    wire?: EtcdWire,
  ) {
    const { endpoints, tls, user } = options;
    this.channels = wire ? [] : endpoints.map((address) => openChannel(address, tls));
    // A member that stops refuses new calls, and then waits 7 s for the open ones before it hands over its leadership.
    for (const channel of this.channels)
      onSession(channel, (session) => session.once("goaway", () => this.endWatch.get(channel)?.()));
    this.login = user && new EtcdLogin(user);
    this.slowness = new Slowness(options.leaseMs);
    this.monotonicMs = wire === undefined ? monotonicMs : () => wire.monotonicMs();
    this.members = new EtcdMembers(
      endpoints.length,
      { success: [this.get(PROBE_PATH)] },
      wire ?? {
        send: (member, ...rest) => this.call(this.channels[member] as Client, TXN, ...rest),
        watch: (member, watch) => this.openWatch(this.channels[member] as Client, watch),
        monotonicMs,
        startDeadline,
      },
    );
  }

  /**
   * etcd may get copies of the transaction at any later time, and the answer may be that to a copy: a write
   * needs a comparison that holds only once. Rejects with RUTILE:Pd:Etcd; it may happen all the same.
   */
  async txn(
    request: etcdserverpb.ITxnRequest,
    timeoutMs = Math.max(TIMEOUT_MIN_MS, this.options.leaseMs / 2),
  ): Promise<etcdserverpb.TxnResponse> {
    const beganMs = this.monotonicMs();
    // The first read that meets a silence fails in time, so that this PD can say what it waits for.
    const mayBeSlow = (): boolean =>
      request.compare !== undefined || this.wasLate || this.slowness.neededMs(beganMs) > 0;
    const { member, reply } = await this.members.ask(request, timeoutMs, () => this.isPatient && mayBeSlow());
    const endMs = this.monotonicMs();
    this.wasLate = !reply.ok || endMs - beganMs > timeoutMs;
    if (reply.ok) {
      this.slowness.note(beganMs, endMs);
      return reply.value;
    }
    const { message } = reply.error;
    const advice = ADVICE.find(([refusal]) => refusal.test(message))?.[1];
    const text = `etcd at ${this.options.endpoints[member]}: ${message}`;
    throw new TikvError("RUTILE:Pd:Etcd", advice === undefined ? text : `${text}; ${advice}`);
  }

  /** Watches a folder and one more path. Changes may be reported late, twice or never. */
  watch(folder: string, path: string, onResponse: EtcdWatch["onResponse"], signal: AbortSignal): void {
    // One range over both could include another cluster, whose prefix begins with this one's.
    const ranges = [this.folder(folder), { key: this.key(path), rangeEnd: nextKey(this.key(path)) }];
    this.members.watch({ ranges, onResponse, signal });
  }

  /** Sends the following transactions to the next member, because the last answer came from a wrong etcd. */
  moveOn(): void {
    this.members.moveOn();
  }

  /** Asks the member with this index in `endpoints`. */
  status(member: number, timeoutMs: number): Promise<Result<etcdserverpb.StatusResponse, CallFailure>> {
    return this.call(this.channels[member] as Client, STATUS, {}, timeoutMs);
  }

  /** Asks the member at host:port, which need not be among `endpoints`. */
  async callAt<Request, Response>(
    address: string,
    method: MethodInfo<Request, unknown, never, Response>,
    request: Request,
    timeoutMs: number,
  ): Promise<Result<Response, CallFailure>> {
    const known = this.channels[this.options.endpoints.indexOf(address)];
    const channel = known ?? openChannel(address, this.options.tls);
    const reply = await this.call(channel, method, request, timeoutMs);
    if (known === undefined) channel.close();
    return reply;
  }

  /** Returns the values in a folder by path, in order. Nobody may change them meanwhile. */
  async readFolder(folder: string): Promise<Map<string, Uint8Array>> {
    const found = new Map<string, Uint8Array>();
    const range = { ...this.folder(folder), limit: PAGE_KEYS };
    for (;;) {
      const { responses } = await this.txn({ success: [{ requestRange: range }] }, PAGE_TIMEOUT_MS);
      const page = responses[0]?.responseRange;
      for (const pair of page?.kvs ?? []) found.set(this.pathOf(pair), pair.value);
      if (page?.more !== true) return found;
      range.key = nextKey(page.kvs.at(-1)?.key ?? EMPTY_BYTES);
    }
  }

  get(path: string): EtcdOp {
    return { requestRange: { key: this.key(path) } };
  }

  list(folder: string): EtcdOp {
    return { requestRange: this.folder(folder) };
  }

  /** Returns a put, or without a value a delete. */
  set(path: string, value: Uint8Array | undefined): EtcdOp {
    const key = this.key(path);
    return value === undefined ? { requestDeleteRange: { key } } : { requestPut: { key, value } };
  }

  clear(folder: string): EtcdOp {
    return { requestDeleteRange: this.folder(folder) };
  }

  holds(path: string, value: Uint8Array): etcdserverpb.ICompare {
    return { key: this.key(path), target: CompareTarget.VALUE, result: CompareResult.EQUAL, value };
  }

  /** Whether the value of a key lies between two others, in the order of bytes. */
  holdsBetween(path: string, low: Uint8Array, high: Uint8Array): etcdserverpb.ICompare[] {
    return [
      { ...this.holds(path, low), result: CompareResult.GREATER },
      { ...this.holds(path, high), result: CompareResult.LESS },
    ];
  }

  /** Whether a key is as it was read; `seen` is undefined if it was absent. */
  isUnchanged(path: string, seen: Pick<mvccpb.IKeyValue, "modRevision"> | undefined): etcdserverpb.ICompare {
    const modRevision = seen?.modRevision ?? 0;
    return {
      key: this.key(path),
      target: CompareTarget.MOD,
      result: CompareResult.EQUAL,
      modRevision,
    };
  }

  pathOf({ key }: mvccpb.KeyValue): string {
    return utf8Decode(key).slice(this.options.prefix.length);
  }

  close(): void {
    for (const channel of this.channels) channel.close();
  }

  private call<Request, Response>(
    channel: Client,
    method: MethodInfo<Request, unknown, never, Response>,
    request: Request,
    timeoutMs: number,
    signal?: AbortSignal,
  ): Promise<Result<Response, CallFailure>> {
    const call = (metadata?: Readonly<Record<string, string>>) =>
      callUnary(channel, method, request, timeoutMs, signal, metadata);
    return this.login === undefined ? call() : this.login.call(channel, call);
  }

  private openWatch(channel: Client, { onResponse, ranges, signal }: EtcdWatch): void {
    const headers = Metadata.fromHttp2Headers(this.login?.pass ?? {});
    const call = channel.makeBidiStreamRequest(
      WATCH.path,
      serializer(WATCH.request),
      deserializer(WATCH.response),
      headers,
    );
    call.on("data", onResponse).on("error", () => {});
    for (const createRequest of ranges) call.write({ createRequest });
    const end = (): void => call.cancel();
    this.endWatch.set(channel, end);
    signal.addEventListener("abort", end);
  }

  private key(path: string): Uint8Array {
    return utf8(this.options.prefix + path);
  }

  /** "0" is the character after "/". */
  private folder(path: string): { key: Uint8Array; rangeEnd: Uint8Array } {
    return { key: this.key(`${path}/`), rangeEnd: this.key(`${path}0`) };
  }
}
