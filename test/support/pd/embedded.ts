/** An embedded PD for tests, and a plain gRPC client of it. */

import {
  Client,
  type ClientDuplexStream,
  type ClientReadableStream,
  credentials,
  type ServiceError,
  status,
} from "@grpc/grpc-js";
import { BUILD_ID, LOGICAL_BITS, NULL_METRICS, u64FromParts } from "../../../src/base/index.js";
import { openEngine } from "../../../src/engine/index.js";
import {
  fromBigInt,
  type MethodInfo,
  type MethodName,
  type MethodOf,
  methodDefinition,
  methodInfo,
  type pdpb,
  type ServiceName,
  toBigInt,
} from "../../../src/format/pb/index.js";
import {
  PD_DEFAULTS,
  PD_LIMITS,
  type Pd,
  type PdDeps,
  type PdLimits,
  type PdOptions,
  startPd,
} from "../../../src/pd/index.js";
import { LogLines } from "../log_lines.js";
import { REAL_CLOCK } from "../time/clocks.js";
import { tmpDir } from "../tmp.js";
import { PATIENT_MS } from "./retrying.js";

export interface TestPd {
  readonly pd: Pd;
  readonly port: number;
  readonly logs: LogLines;
  readonly client: PdTestClient;
  stop(): Promise<void>;
}

export interface TestPdOptions {
  readonly options?: Partial<PdOptions>;
  readonly limits?: Partial<PdLimits>;
  readonly deps?: Partial<PdDeps>;
}

/** Starts a PD on a free port of loopback, in memory unless `options` name a directory. */
export async function startTestPd(given: TestPdOptions = {}): Promise<TestPd> {
  const logs = new LogLines();
  const memory = given.options?.dataDir === undefined;
  const pd = await startPd(
    {
      ...PD_DEFAULTS,
      port: 0,
      binding: memory ? "memory" : "auto",
      ...given.options,
      limits: { ...PD_LIMITS, shutdownGraceMs: 500, sniffTimeoutMs: PATIENT_MS, ...given.limits },
    },
    {
      openEngine,
      clock: REAL_CLOCK,
      logger: logs,
      metrics: NULL_METRICS,
      onFatal: (error) => {
        throw error;
      },
      randomU32: () => 0xdead_beef,
      ...given.deps,
    },
  );
  const client = new PdTestClient(pd.address, pd.clusterId);
  const stop = async (): Promise<void> => {
    client.close();
    await pd.stop();
  };
  return { pd, port: Number(pd.address.split(":").at(-1)), logs, client, stop };
}

/** Runs `run` with a bootstrapped PD in a new directory; `again` restarts it there. */
export async function withPdOnDisk(run: (pd: TestPd, again: () => Promise<TestPd>) => Promise<void>): Promise<void> {
  const dataDir = tmpDir("pd");
  let pd = await startBootstrapped(dataDir);
  const again = async (): Promise<TestPd> => {
    await pd.stop();
    pd = await startTestPd({ options: { dataDir } });
    return pd;
  };
  try {
    await run(pd, again);
  } finally {
    await pd.stop();
  }
}

/** Starts a PD in `dataDir` and bootstraps it with store 1, at `address`, and a region. */
export async function startBootstrapped(dataDir: string, address = "127.0.0.1:1"): Promise<TestPd> {
  const pd = await startTestPd({ options: { dataDir } });
  await pd.client.call("Bootstrap", { store: testStore(1, address), region: testRegion(1) });
  return pd;
}

type Request<S extends ServiceName, M extends MethodName<S>> =
  MethodOf<S, M> extends MethodInfo<infer ReqIn, infer _Q, infer _I, infer _R> ? ReqIn : never;
type Response<S extends ServiceName, M extends MethodName<S>> =
  MethodOf<S, M> extends MethodInfo<infer _In, infer _Q, infer _I, infer Res> ? Res : never;

export class PdTestClient {
  private readonly client: Client;
  readonly header: pdpb.IRequestHeader;

  constructor(address: string, clusterId: bigint) {
    // A connection of its own (clients of one address share one otherwise), and no retries, whose
    // bookkeeping is quadratic in the messages that a stream has under way.
    const options = { "grpc.use_local_subchannel_pool": 1, "grpc.enable_retries": 0 };
    this.client = new Client(address, credentials.createInsecure(), options);
    this.header = { clusterId: fromBigInt(clusterId) };
  }

  /** Calls any unary method; `request` is sent as it is. Rejects with grpc-js's ServiceError. */
  callRaw<S extends ServiceName, M extends MethodName<S>>(
    service: S,
    method: M,
    request: Request<S, M>,
  ): Promise<Response<S, M>> {
    const definition = methodDefinition(
      methodInfo(service, method) as unknown as MethodInfo<object, object, object, object>,
    );
    return new Promise((resolve, reject) => {
      this.client.makeUnaryRequest(
        definition.path,
        definition.requestSerialize,
        definition.responseDeserialize,
        request as object,
        { deadline: Date.now() + PATIENT_MS },
        (error, response) => {
          if (error !== null) reject(error);
          else resolve(response as Response<S, M>);
        },
      );
    });
  }

  /** Calls a unary method of pdpb.PD with this cluster's header. */
  call<M extends MethodName<"pdpb.PD">>(
    method: M,
    request: Omit<Request<"pdpb.PD", M>, "header">,
  ): Promise<Response<"pdpb.PD", M>> {
    const whole = { header: this.header, ...request } as Request<"pdpb.PD", M>;
    return this.callRaw("pdpb.PD", method, whole);
  }

  /** Opens a stream of pdpb.PD. */
  stream<M extends MethodName<"pdpb.PD">>(
    method: M,
  ): ClientDuplexStream<Request<"pdpb.PD", M>, Response<"pdpb.PD", M>> {
    return this.duplex("pdpb.PD", method);
  }

  /** Opens a stream that answers one request. */
  answers<S extends ServiceName, M extends MethodName<S>>(
    service: S,
    method: M,
    request: Request<S, M>,
  ): ClientReadableStream<Response<S, M>> {
    const definition = methodDefinition(
      methodInfo(service, method) as unknown as MethodInfo<object, object, object, object>,
    );
    return this.client.makeServerStreamRequest(
      definition.path,
      definition.requestSerialize,
      definition.responseDeserialize,
      request as object,
    ) as never;
  }

  /** Opens a stream of any service. A method with one request gets it as the only one. */
  duplex<S extends ServiceName, M extends MethodName<S>>(
    service: S,
    method: M,
  ): ClientDuplexStream<Request<S, M>, Response<S, M>> {
    const definition = methodDefinition(
      methodInfo(service, method) as unknown as MethodInfo<object, object, object, object>,
    );
    return this.client.makeBidiStreamRequest(
      definition.path,
      definition.requestSerialize,
      definition.responseDeserialize,
    ) as never;
  }

  /** Takes `count` timestamps on a stream of its own; returns the largest of them. */
  async timestamp(count = 1): Promise<bigint> {
    const stream = this.stream("Tso");
    const answers = collect(stream);
    stream.write({ header: this.header, count });
    stream.end();
    const { messages, error } = await answers;
    if (error !== undefined) throw error;
    return tsOf(messages[0] as pdpb.TsoResponse);
  }

  close(): void {
    this.client.close();
  }
}

/** Resolves with all messages of a stream and how it ended: an error, or undefined for OK. */
export function collect<T>(stream: ClientDuplexStream<never, T> | ClientDuplexStream<object, T>) {
  return new Promise<{ messages: T[]; error: ServiceError | undefined }>((resolve) => {
    const messages: T[] = [];
    stream.on("data", (message: T) => messages.push(message));
    stream.on("error", (error: ServiceError) => resolve({ messages, error }));
    stream.on("end", () => resolve({ messages, error: undefined }));
  });
}

/** Returns "OK", or the status and details with which a call fails. */
export async function statusOf(call: Promise<unknown>): Promise<string> {
  try {
    await call;
    return "OK";
  } catch (error) {
    const { code, details } = error as ServiceError;
    return `${status[code]} ${details}`;
  }
}

/** Returns the 64-bit timestamp of an answer. */
export function tsOf(response: pdpb.TsoResponse | pdpb.GetMinTSResponse): bigint {
  const timestamp = response.timestamp as pdpb.Timestamp;
  return (toBigInt(timestamp.physical) << LOGICAL_BITS) + toBigInt(timestamp.logical);
}

/** A store for requests, at `address`. */
export function testStore(id: number, address: string, more: Partial<pdpb.IPutStoreRequest["store"]> = {}) {
  return { id, address, version: "8.5.0", gitHash: BUILD_ID, ...more };
}

/** The first region for a Bootstrap of store `storeId`. */
export function testRegion(storeId: number, regionId = 2, peerId = 3) {
  return {
    id: regionId,
    regionEpoch: { confVer: 1, version: 1 },
    peers: [{ id: peerId, storeId }],
  };
}

/** u64 beyond 2^53, to show that nothing is rounded. */
export const LARGE_ID = u64FromParts(0xffff_fff1, 0xffff_ffff);
