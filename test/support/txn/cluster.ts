/**
 * A real cluster in this process for tests of transactions, and clients whose requests a test watches,
 * loses or answers itself.
 */

import type { Test } from "uvu";
import { err, ok, utf8 } from "../../../src/base/index.js";
import { assembleParts, type ClientParts } from "../../../src/client/connect.js";
import type { Client } from "../../../src/client/index.js";
import type { TxnClientOptions } from "../../../src/client/options/txn.js";
import { TXN_CLIENT_DEFAULTS } from "../../../src/client/options/txn.js";
import type { StoreRpc } from "../../../src/client/ports.js";
import type { CommandName, RequestOf, ResponseOf } from "../../../src/client/rpc/commands.js";
import type { DirectPort } from "../../../src/client/rpc/direct_port.js";
import type { TxnPairs } from "../../../src/client/txn/single/pairs.js";
import { Transactions } from "../../../src/client/txn/transactions.js";
import { encodeBytes } from "../../../src/format/codec/index.js";
import { kvrpcpb } from "../../../src/format/pb/index.js";
import { DECLINED, DIRECT, prewritePartOf, writeOf } from "../../../src/rpc/link/index.js";
import { Cluster, type ClusterOptions } from "../../../src/testing/index.js";
import { NO_DEADLINES } from "../client/cluster.js";
import { clientOver, connectParts } from "../client/ports.js";
import { ENABLE_REQUEST_BATCH } from "../server/request_batch.js";
import { setUp } from "../set_up.js";
import type { HeldClock } from "../time/held_clock.js";

/** See DirectWire. */
export type WireCommand = CommandName | "DirectPrewrite";

const LOST = err({ kind: "unreachable", message: "lost", sent: true } as const);

/** What a test does with requests of one client. That client makes no direct calls, so it commits in two phases. */
export class Wire {
  /** Commands that were sent. */
  readonly log: WireCommand[] = [];
  readonly requests: { readonly command: WireCommand; readonly request: object }[] = [];
  /** Commands that never arrive, and get no answer. */
  readonly lost = new Set<WireCommand>();
  /** Commands that are executed, and whose answers never arrive. */
  readonly unanswered = new Set<WireCommand>();
  /** Delivers each request that was lost, after all. */
  readonly late: (() => Promise<unknown>)[] = [];
  /** Timestamps that PD was asked for. */
  timestamps = 0;
  /** Called before a command is sent. */
  before: (command: WireCommand, request: object) => Promise<void> | void = () => {};
  /** Called with each answer; may change it. */
  after: (command: CommandName, response: object) => void = () => {};

  sent(command: WireCommand): number {
    return this.log.filter((sent) => sent === command).length;
  }

  /** Returns the requests of a command. */
  of<C extends CommandName>(command: C): RequestOf<C>[] {
    return this.requests.filter((request) => request.command === command).map(({ request }) => request as RequestOf<C>);
  }

  /** Changes answers to a command. */
  answer<C extends CommandName>(command: C, change: (response: ResponseOf<C>) => void): void {
    this.after = (got, response) => {
      if (got === command) change(response as ResponseOf<C>);
    };
  }

  /** Returns `rpc` under this test's control. */
  over(rpc: StoreRpc): StoreRpc {
    return {
      send: async (address, command, request, timeoutMs, signal) => {
        const send = (isLate: boolean) => rpc.send(address, command, request, timeoutMs, isLate ? undefined : signal);
        const reply = await this.pass(command, request, send);
        if (reply.ok) this.after(command, reply.value);
        return reply;
      },
      close: () => rpc.close(),
    };
  }

  protected async pass<R>(command: WireCommand, request: object, send: (isLate: boolean) => Promise<R>) {
    this.log.push(command);
    this.requests.push({ command, request });
    await this.before(command, request);
    if (this.lost.has(command)) {
      this.late.push(() => send(true));
      return LOST;
    }
    const reply = await send(false);
    return this.unanswered.has(command) ? LOST : reply;
  }
}

/** Whether the stores of onTxnCluster serve direct calls. Otherwise every commit takes two phases. */
export const HAS_LINK = ENABLE_REQUEST_BATCH;

/**
 * Also passes the direct calls that commit in one phase or async, as the command "DirectPrewrite". Its request is the
 * PrewriteRequest with the call's other fields. All other direct calls are declined, so the test sees them by Region.
 */
export class DirectWire extends Wire {
  /** Decides, by its first key, what happens to a direct call in place of the rules of Wire. */
  fateOf: (key: string) => "declined" | "lost" | undefined = () => undefined;

  override over(rpc: StoreRpc): StoreRpc {
    if (!HAS_LINK) return super.over(rpc);
    const port = rpc.direct as DirectPort;
    const call: DirectPort["call"] = async (path, bytes, limits, address) => {
      if (path !== DIRECT.write && path !== DIRECT.prewrite) return ok(DECLINED);
      const { prewrite, ...terms } = (path === DIRECT.write ? writeOf : prewritePartOf)(bytes);
      const request = Object.assign(kvrpcpb.PrewriteRequest.decode(prewrite), terms);
      const send = () => port.call(path, bytes, limits, address);
      const fate = this.fateOf(text(request.mutations[0]?.key) ?? "");
      if (fate === undefined) return this.pass("DirectPrewrite", request, send);
      if (fate === "declined") return ok(DECLINED);
      this.late.push(send);
      return LOST;
    };
    return { ...super.over(rpc), direct: { ...port, call } };
  }
}

/** Connects a client whose requests go through `wire`. */
export async function wiredClient(
  cluster: Pick<Cluster, "pdEndpoints">,
  wire: Wire,
  config: Partial<TxnClientOptions> = {},
  clock?: HeldClock,
): Promise<Client> {
  const options = { ...TXN_CLIENT_DEFAULTS, pdEndpoints: cluster.pdEndpoints, ...config };
  const parts = await connectParts(options, "txn");
  const { pd } = parts;
  const getTimestamps = pd.getTimestamps.bind(pd);
  pd.getTimestamps = (count) => {
    wire.timestamps++;
    return getTimestamps(count);
  };
  const time = clock?.clientTime ?? parts.time;
  return clientOver({ ...parts, time, rpc: wire.over(parts.rpc) }, options);
}

/** Runs `body` with the single calls of open(), over the ports that `change` replaces. */
export async function withSingleCalls(
  { pdEndpoints }: Cluster,
  config: Partial<TxnClientOptions>,
  change: (real: ClientParts) => Partial<Pick<ClientParts, "rpc" | "time">>,
  body: (calls: TxnPairs, parts: ClientParts) => Promise<void>,
): Promise<void> {
  const options = { ...TXN_CLIENT_DEFAULTS, ...NO_DEADLINES, pdEndpoints, ...config };
  const real = await connectParts(options, "txn");
  const parts = assembleParts({ ...real, ...change(real) }, options);
  const transactions = new Transactions(parts, options);
  try {
    await body(transactions.newPairs(), parts);
  } finally {
    await transactions.close();
    real.rpc.close();
    real.pd.close();
  }
}

export interface TxnCluster {
  readonly cluster: Cluster;
  /** Makes a client that is closed after the test. */
  readonly connect: (config?: Partial<TxnClientOptions>, wire?: Wire) => Promise<Client>;
}

/** Starts a cluster in memory for one test file; `stop` ends it. */
export async function startTxnCluster(
  options: ClusterOptions = {},
): Promise<{ readonly cluster: Cluster; readonly stop: () => Promise<void> }> {
  const config = { "server.enable-request-batch": ENABLE_REQUEST_BATCH, ...options.config };
  const defaults = { stores: 1, mode: "inProcess", memory: true } as const;
  const cluster = new Cluster({ shortTicks: false, ...defaults, ...options, config });
  await cluster.start();
  await cluster.ready();
  return { cluster, stop: () => cluster.stop() };
}

/** Runs `body` with a way to make clients, which are closed after it. */
export async function withClients(
  cluster: Cluster,
  body: (parts: TxnCluster) => Promise<void>,
  clock?: HeldClock,
): Promise<void> {
  const clients: Client[] = [];
  const connect: TxnCluster["connect"] = async (config = {}, wire = new Wire()) => {
    const client = await wiredClient(
      cluster,
      wire,
      { ...NO_DEADLINES, lockWaitMs: Number.POSITIVE_INFINITY, ...config },
      clock,
    );
    clients.push(client);
    return client;
  };
  try {
    await body({ cluster, connect });
  } finally {
    await Promise.all(clients.map((client) => client.close()));
  }
}

/**
 * Gives a suite a cluster of its own; returns what runs the body of a test on it, as withClients.
 */
export function onTxnCluster(
  test: Pick<Test, "before" | "after">,
  { clock, ...options }: ClusterOptions & { readonly clock?: HeldClock } = {},
): (body: (parts: TxnCluster) => Promise<void>) => Promise<void> {
  let started: Awaited<ReturnType<typeof startTxnCluster>>;
  setUp(test, async () => {
    started = await startTxnCluster({ ...options, ...(clock && { nowMs: clock.nowMs }) });
  });
  test.after(() => started.stop());
  return (body) => withClients(started.cluster, body, clock);
}

/** Splits at a transactional key, whose boundaries are encoded. */
export async function splitAt(cluster: Cluster, key: string): Promise<void> {
  await cluster.splitAt(encodeBytes(utf8(key)));
}

/** Returns a value as text. */
export function text(bytes: Uint8Array | undefined): string | undefined {
  return bytes === undefined ? undefined : Buffer.from(bytes).toString();
}

/** Returns "key=value" of all pairs. */
export async function pairs(
  items: AsyncIterable<{ readonly key: Uint8Array; readonly value: Uint8Array }>,
): Promise<string[]> {
  const out: string[] = [];
  for await (const { key, value } of items) out.push(`${text(key)}=${text(value)}`);
  return out;
}

/** Returns the error that a promise rejects with; fails if it does not. */
export async function failure(promise: Promise<unknown>): Promise<Error & { code?: string }> {
  try {
    await promise;
  } catch (error) {
    return error as Error & { code?: string };
  }
  throw new Error("it was expected to fail");
}
