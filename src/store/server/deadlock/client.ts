/**
 * The connection to the store that leads deadlock detection: PD knows it as the leader of the
 * region with the empty key. One stream at a time. Not here: when to reconnect, and the requests
 * that wait until then (txn/lock_manager/detector.ts). Source: tikv
 * src/server/lock_manager/{client,deadlock}.rs.
 */
import { Client, type ClientDuplexStream, Metadata } from "@grpc/grpc-js";
import { EMPTY_BYTES, type Logger, rethrowAssertion } from "../../../base/index.js";
import { monotonicMs } from "../../../base/timers/index.js";
import { type deadlock, deserializer, methodInfo, serializer } from "../../../format/pb/index.js";
import { deadlineAfter } from "../../../pd_client/index.js";
import { type ClientTls, channelCredentials } from "../../../rpc/tls/index.js";
import type { SchedulePort } from "../../raftstore/index.js";
import type { DeadlockHooks } from "../../storage/index.js";
import type { DeadlockRequest, DeadlockTransport } from "../../txn/index.js";
import { type RaftSource, SOURCE_CLUSTER_ID, SOURCE_STORE_ID } from "../raft/channel.js";
import { foundOf, requestToProto } from "./messages.js";

const DETECT = methodInfo("deadlock.Deadlock", "Detect");
/** Unsent requests above which further ones are lost; their waits then time out. */
const UNSENT_MAX = 4096;
/** While requests are sent, PD is asked so often whether they still go to the leader. */
const RECHECK_MS = 250;

type Stream = ClientDuplexStream<deadlock.IDeadlockRequest, deadlock.DeadlockResponse>;

/** The part of PD's client that is used here. */
export interface DeadlockDirectory extends Pick<SchedulePort, "getStoreAddress"> {
  /** Returns the region that holds `key`, given as in region boundaries, and its leader. */
  getRegion(key: Uint8Array): Promise<
    | {
        readonly ok: true;
        readonly value: { readonly leader: { readonly storeId: number } | undefined } | undefined;
      }
    | { readonly ok: false; readonly error: { readonly message: string } }
  >;
}

export interface DeadlockClientDeps {
  /** This store. */
  readonly own: RaftSource;
  readonly pd: DeadlockDirectory;
  readonly logger: Logger;
  /** How long connecting may take, ms. */
  readonly connectTimeoutMs: number;
  /** For the connection to the other store; undefined = without TLS. */
  readonly tls?: ClientTls | undefined;
}

/** One attempt, from the request to PD to the end of the stream. */
interface Attempt {
  storeId?: number;
  nextCheckMs: number;
  client?: Client;
  stream?: Stream;
}

export class DeadlockClient implements DeadlockTransport {
  private attempt: Attempt | undefined;

  constructor(
    private readonly deps: DeadlockClientDeps,
    private readonly hooks: DeadlockHooks,
  ) {}

  connect(): void {
    const attempt: Attempt = { nextCheckMs: monotonicMs() + RECHECK_MS };
    this.attempt = attempt;
    this.open(attempt).catch((error: Error) => {
      rethrowAssertion(error);
      this.over(attempt, error.message);
    });
  }

  send(request: DeadlockRequest): void {
    const { attempt } = this;
    if (attempt?.stream === undefined) return;
    if (attempt.stream.writableLength < UNSENT_MAX) attempt.stream.write(requestToProto(request));
    if (monotonicMs() < attempt.nextCheckMs) return;
    this.recheck(attempt).catch((error: Error) => {
      rethrowAssertion(error);
      this.over(attempt, error.message);
    });
  }

  close(): void {
    const attempt = this.attempt;
    this.attempt = undefined;
    if (attempt !== undefined) release(attempt);
  }

  /** The leader answers only when it finds a deadlock, so the stream does not show that it is frozen. */
  private async recheck(attempt: Attempt): Promise<void> {
    attempt.nextCheckMs = Number.POSITIVE_INFINITY;
    const region = await this.deps.pd.getRegion(EMPTY_BYTES);
    attempt.nextCheckMs = monotonicMs() + RECHECK_MS;
    const leader = region.ok ? region.value?.leader : undefined;
    if (leader === undefined || leader.storeId === attempt.storeId) return;
    this.over(attempt, `store ${leader.storeId} has taken over`);
  }

  private async open(attempt: Attempt): Promise<void> {
    const { address, storeId } = await this.findLeader();
    attempt.storeId = storeId;
    if (attempt !== this.attempt) return;
    const client = new Client(address, channelCredentials(address, this.deps.tls), {
      "grpc.enable_http_proxy": 0,
      "grpc.use_local_subchannel_pool": 1,
      "grpc.enable_channelz": 0,
    });
    attempt.client = client;
    await new Promise<void>((resolve, reject) => {
      const { deadline = Infinity } = deadlineAfter(this.deps.connectTimeoutMs);
      client.waitForReady(deadline, (error) => (error === undefined ? resolve() : reject(error)));
    });
    if (attempt !== this.attempt) return;
    attempt.stream = this.openStream(attempt, client);
    this.deps.logger.info("connected to the leader of deadlock detection", { address });
    this.hooks.onConnected();
  }

  private openStream(attempt: Attempt, client: Client): Stream {
    const { own } = this.deps;
    const metadata = new Metadata();
    metadata.set(SOURCE_STORE_ID, String(own.storeId));
    metadata.set(SOURCE_CLUSTER_ID, String(own.clusterId));
    const stream = client.makeBidiStreamRequest(
      DETECT.path,
      serializer(DETECT.request),
      deserializer(DETECT.response),
      metadata,
    );
    stream.on("data", (response: deadlock.DeadlockResponse) => {
      if (attempt === this.attempt) this.hooks.onFound(foundOf(response));
    });
    stream.on("error", (error: Error) => this.over(attempt, error.message));
    stream.on("end", () => this.over(attempt, "the stream ended"));
    return stream;
  }

  /**
   * Throws when PD knows no leader, or names this store: then its own role change is still under
   * way.
   */
  private async findLeader(): Promise<{ readonly address: string; readonly storeId: number }> {
    const { pd, own } = this.deps;
    const region = await pd.getRegion(EMPTY_BYTES);
    if (!region.ok) throw new Error(region.error.message);
    const leader = region.value?.leader;
    if (leader === undefined) throw new Error("the region of the empty key has no leader");
    if (leader.storeId === own.storeId) throw new Error("PD names this store itself");
    const found = await pd.getStoreAddress(leader.storeId);
    if (!found.ok) throw new Error(found.error.message);
    if (found.value.removed) throw new Error(`store ${leader.storeId} is removed`);
    return { address: found.value.address, storeId: leader.storeId };
  }

  private over(attempt: Attempt, reason: string): void {
    if (attempt !== this.attempt) return;
    this.attempt = undefined;
    release(attempt);
    this.deps.logger.warn("cannot reach the leader of deadlock detection", { reason });
    this.hooks.onDisconnected();
  }
}

function release({ stream, client }: Attempt): void {
  stream?.cancel();
  client?.close();
}
