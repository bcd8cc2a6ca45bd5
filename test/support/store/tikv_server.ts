/** A store behind its gRPC server on loopback, with grpc-js clients; for integration tests. */

import { Client, type ClientDuplexStream, credentials, Metadata, type ServiceError } from "@grpc/grpc-js";
import { NULL_METRICS } from "../../../src/base/index.js";
import { type KernelOptions, type Kernels, loadKernels } from "../../../src/base/kernel/index.js";
import {
  fromBigInt,
  type kvrpcpb,
  type MethodName,
  type MethodOf,
  methodDefinition,
  methodInfo,
  tikvpb,
  toBigInt,
} from "../../../src/format/pb/index.js";
import {
  SERVER_DEFAULTS,
  type ServerDeps,
  type ServerOptions,
  type TikvServer,
} from "../../../src/store/server/index.js";
import type { Storage, TxnStorage } from "../../../src/store/storage/index.js";
import type { ConcurrencyManager } from "../../../src/store/txn/index.js";
import { ENABLE_REQUEST_BATCH } from "../server/request_batch.js";
import { startTikvServer } from "../server/start.js";
import { type Fixture, type FixtureOptions, startFixture } from "./fixture.js";

export interface ServedOptions extends FixtureOptions {
  readonly server?: Partial<ServerOptions>;
  readonly serverDeps?: Partial<ServerDeps>;
  readonly kernel?: KernelOptions;
  /** Default: what REQUEST_BATCH says. */
  readonly enableRequestBatch?: boolean;
  /** Serves this in place of the store's own transactions. */
  readonly txn?: TxnStorage;
}

type Tikv = "tikvpb.Tikv";
type RequestOf<M extends MethodName<Tikv>> = Parameters<MethodOf<Tikv, M>["request"]["encode"]>[0];
type ResponseOf<M extends MethodName<Tikv>> = ReturnType<MethodOf<Tikv, M>["response"]["decode"]>;

/** A running store with its server; `stop` ends everything that it started. */
export class Served {
  private readonly clients: Client[] = [];

  constructor(
    readonly fixture: Fixture,
    readonly server: TikvServer,
    readonly kernels: Kernels,
  ) {}

  /** The wire context that the store's region accepts. */
  get context(): kvrpcpb.IContext {
    const { ctx, store } = this.fixture;
    return {
      regionId: ctx.regionId,
      regionEpoch: { confVer: ctx.confVer, version: ctx.version },
      peer: { id: ctx.peerId, storeId: ctx.storeId },
      clusterId: fromBigInt(store.clusterId),
      apiVersion: ctx.apiVersion,
    };
  }

  /** Returns a client with its own connection. */
  connect(): Client {
    const client = new Client(this.server.address, credentials.createInsecure(), {
      "grpc.use_local_subchannel_pool": 1,
      "grpc.max_receive_message_length": -1,
      "grpc.max_send_message_length": -1,
    });
    this.clients.push(client);
    return client;
  }

  async stop(drainMs = 100): Promise<void> {
    for (const client of this.clients) client.close();
    await this.server.stop(drainMs);
    await this.fixture.store.stop();
    await this.fixture.engine.close();
  }
}

/** Starts a store (memory engine unless given) and its server on a free port. */
export async function startServed(options: ServedOptions = {}): Promise<Served> {
  const { enableRequestBatch = ENABLE_REQUEST_BATCH } = options;
  const storage = { enableRequestBatch, ...options.storage };
  const fixture = await startFixture({ ...options, storage });
  const kernels = loadKernels({ poison: true, memoryBytes: 24 << 20, ...options.kernel });
  const server = await startTikvServer(
    {
      ...SERVER_DEFAULTS,
      port: 0,
      keepaliveTimeoutMs: 60_000,
      enableRequestBatch,
      ...options.server,
    },
    {
      storage: withTxn(fixture.store.storage, options.txn),
      logger: options.logger ?? { ...NULL_TEST_LOGGER },
      metrics: NULL_METRICS,
      clock: fixture.clock,
      kernels,
      ...options.serverDeps,
    },
  );
  return new Served(fixture, server, kernels);
}

/** The storage with other transactions; everything else is its own. */
function withTxn(storage: Storage, txn: TxnStorage | undefined): Storage {
  return txn === undefined ? storage : Object.create(storage, { txn: { value: txn } });
}

const NULL_TEST_LOGGER = {
  debug: () => {},
  info: () => {},
  warn: () => {},
  error: (message: string, fields?: unknown, error?: unknown) => {
    console.log("server error:", message, fields, error);
  },
  child: () => NULL_TEST_LOGGER,
};

/** Calls a unary method of tikvpb.Tikv; rejects with grpc-js's ServiceError. */
export function unary<M extends MethodName<Tikv>>(
  client: Client,
  method: M,
  request: RequestOf<M>,
  metadata = new Metadata(),
): Promise<ResponseOf<M>> {
  const info = methodInfo("tikvpb.Tikv", method) as unknown as MethodOf<Tikv, "RawGet">;
  const { path, requestSerialize, responseDeserialize } = methodDefinition(info);
  return new Promise((resolve, reject) => {
    client.makeUnaryRequest(
      path,
      requestSerialize,
      responseDeserialize,
      request as never,
      metadata,
      (error: ServiceError | null, response?: unknown) => {
        if (error !== null) reject(error);
        else resolve(response as ResponseOf<M>);
      },
    );
  });
}

type BatchRequest = tikvpb.BatchCommandsRequest.IRequest;
type BatchResponse = tikvpb.BatchCommandsResponse.Response;

/** A BatchCommands stream: requests with ids out, answers by id in. */
export class BatchClient {
  readonly stream: ClientDuplexStream<Uint8Array, Buffer>;
  /** Every answer received, by id. */
  readonly answers = new Map<bigint, BatchResponse>();
  readonly messages: tikvpb.BatchCommandsResponse[] = [];
  readonly ended: Promise<ServiceError | undefined>;
  private readonly waiting = new Map<bigint, (response: BatchResponse) => void>();
  private nextId = 1n;

  constructor(client: Client) {
    this.stream = client.makeBidiStreamRequest(
      "/tikvpb.Tikv/BatchCommands",
      (bytes: Uint8Array) => Buffer.from(bytes),
      (bytes: Buffer) => bytes,
    );
    this.stream.on("data", (bytes: Buffer) => this.onMessage(bytes));
    this.ended = new Promise((resolve) => {
      this.stream.on("error", (error: ServiceError) => resolve(error));
      this.stream.on("end", () => setImmediate(() => resolve(undefined)));
    });
  }

  /** Sends raw bytes as one message. */
  sendBytes(bytes: Uint8Array): void {
    this.stream.write(bytes);
  }

  /** Sends one message with `requests`; resolves with their answers in the same order. */
  call(...requests: BatchRequest[]): Promise<BatchResponse[]> {
    const ids = requests.map(() => this.nextId++);
    const answers = ids.map((id) => new Promise<BatchResponse>((resolve) => this.waiting.set(id, resolve)));
    const requestIds = ids.map(fromBigInt);
    this.sendBytes(tikvpb.BatchCommandsRequest.encode({ requests, requestIds }).finish());
    return Promise.all(answers);
  }

  private onMessage(bytes: Buffer): void {
    const message = tikvpb.BatchCommandsResponse.decode(bytes);
    this.messages.push(message);
    message.requestIds.forEach((wireId, index) => {
      const id = toBigInt(wireId);
      const response = message.responses[index] as BatchResponse;
      this.answers.set(id, response);
      this.waiting.get(id)?.(response);
      this.waiting.delete(id);
    });
  }
}

/** Returns max_ts and the locks in memory, which storage keeps to itself. */
export function concurrencyManagerOf({ fixture }: Served): ConcurrencyManager {
  const { txn } = fixture.store.storage;
  return (txn as unknown as { concurrencyManager: ConcurrencyManager }).concurrencyManager;
}
