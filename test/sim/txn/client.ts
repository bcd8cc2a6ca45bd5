/** Runs the production client on a simulated machine, for workloads. */

import { type Prng, utf8, utf8Decode } from "../../../src/base/index.js";
import type { ClientPorts } from "../../../src/client/connect.js";
import type { Client } from "../../../src/client/index.js";
import type { TxnClientOptions } from "../../../src/client/options/txn.js";
import { CommitUndeterminedError } from "../../../src/client/txn/errors.js";
import type { Transaction } from "../../../src/client/txn/transaction.js";
import { composeTs } from "../../../src/format/codec/index.js";
import { fromBigInt, type kvrpcpb } from "../../../src/format/pb/index.js";
import { transferLeaderOperator } from "../../../src/pd/schedule/index.js";
import { clientOver } from "../../support/client/ports.js";
import type { SimCluster } from "../cluster/cluster.js";
import type { SimHost } from "../machine/host.js";
import type { SimOptions } from "../options.js";
import type { Frailty, SimTxn, TxnAccess, TxnChoice } from "./access.js";
import { frailRpc, lateCommitRpc } from "./frail.js";
import { askReplica, clientPorts } from "./ports.js";
import { withPrewritePort } from "./prewrite_port.js";

const LOCK_WAIT_MS = 2_000;
const TIMEOUT_MS = 15_000;
/** Timeout of a commit whose client dies. */
const DEAD_MS = 1_000;
/**
 * Some commits get so little time that they stop half way; other transactions then meet their
 * locks.
 */
const HASTY_MAX_MS = 60;
const HASTY_PERCENT = 5;
const STALE_MAX_MS = 4_000;
/** Age of stale reads with GC: large enough for some to be below the safe point. */
const STALE_MAX_GC_MS = 12_000;

export function commitTimeoutMs(prng: Prng): number {
  const isHasty = prng.below(100) < HASTY_PERCENT;
  return isHasty ? prng.range(1, HASTY_MAX_MS) : TIMEOUT_MS;
}

/** A production transaction with texts as keys and values. */
export class OneTxn implements SimTxn {
  private readonly txn: Transaction;
  private readonly prng: Prng;
  private readonly timeoutMs: number | undefined;

  /** `timeoutMs`: the timeout of the commit; by default chosen at random. */
  constructor(txn: Transaction, prng: Prng, timeoutMs?: number) {
    this.txn = txn;
    this.prng = prng;
    this.timeoutMs = timeoutMs;
  }

  get startTs(): bigint {
    return this.txn.startTs;
  }

  async get(key: string): Promise<string> {
    return textOf(await this.txn.get(utf8(key)));
  }

  async lock(keys: readonly string[]): Promise<string[]> {
    const values = await this.txn.lockKeys(keys.map(utf8), { returnValues: true });
    return values.map(textOf);
  }

  async put(key: string, value: string): Promise<void> {
    await this.txn.put(utf8(key), utf8(value));
  }

  async commit(): Promise<void> {
    await this.txn.commit({ timeoutMs: this.timeoutMs ?? commitTimeoutMs(this.prng) });
  }

  async rollback(): Promise<void> {
    await this.txn.rollback().catch(() => undefined);
  }
}

function textOf(value: Uint8Array | undefined): string {
  return value === undefined ? "" : utf8Decode(value);
}

/** Reads all keys at the same past timestamp, each from a randomly chosen replica. */
async function staleRead(
  keys: readonly string[],
  ports: ClientPorts,
  prng: Prng,
  options: SimOptions,
): Promise<{ ts: bigint; texts: string[] } | undefined> {
  const now = await ports.pd.getTimestamps(1);
  if (!now.ok) return undefined;
  const ageMaxMs = options.hasGc ? STALE_MAX_GC_MS : STALE_MAX_MS;
  const age = composeTs(BigInt(prng.range(1_000, ageMaxMs)), 0n);
  if (now.value <= age) return undefined;
  const ts = now.value - age;
  const texts: string[] = [];
  for (const key of keys) {
    const read = {
      key: utf8(key),
      context: { staleRead: true },
      fields: { version: fromBigInt(ts) },
    };
    const answer = await askReplica<kvrpcpb.GetResponse>(ports, prng, options, {
      command: "Get",
      ...read,
    });
    if (answer === undefined) return undefined;
    texts.push(answer.notFound ? "" : utf8Decode(answer.value));
  }
  return { ts, texts };
}

/**
 * Asks PD to move the leader of a key's region to the store that leads the fewest regions, since
 * few reads have raised that store's max_ts.
 */
function moveLeader({ pd }: SimCluster, key: Uint8Array): void {
  const region = pd.find(key);
  if (region === undefined) return;
  const leads = (store: number): number => pd.regions.filter(({ leader }) => leader?.storeId === store).length;
  const others = region.meta.peers
    .map(({ storeId }) => storeId)
    .filter((store) => store !== region.leader?.storeId)
    .sort((a, b) => leads(a) - leads(b));
  const [to] = others;
  if (to === undefined) return;
  const making = { desc: "workload", kind: "admin", isUrgent: true, details: {} } as const;
  pd.operate((context) => transferLeaderOperator(context, region, to, making));
}

export function clientConfig(options: SimOptions): Partial<TxnClientOptions> {
  return {
    timeoutMs: TIMEOUT_MS,
    retryBudgetMs: TIMEOUT_MS,
    requestTimeoutMs: options.requestTimeoutUs / 1000,
    lockWaitMs: LOCK_WAIT_MS,
  };
}

/** Returns the access to transactions for the clients of one machine. */
export function newAccess(cluster: SimCluster, host: SimHost, prng: Prng, options: SimOptions): TxnAccess {
  const ports = clientPorts(cluster, host, prng, "txn");
  const config = clientConfig(options);
  const own = options.commitsLate ? lateCommitRpc(ports.rpc, host, prng) : ports.rpc;
  const client = clientOver({ ...ports, rpc: own }, config);
  const begin = (by: Client, choice: TxnChoice): Promise<Transaction> => {
    const { isPessimistic: pessimistic, useAsyncCommit: asyncCommit, useOnePc: onePc } = choice;
    return by.begin({ isolation: "snapshot", pessimistic, asyncCommit, onePc });
  };
  const access: TxnAccess = {
    staleRead: (keys) => staleRead(keys, ports, prng, options),
    begin: async (choice) => new OneTxn(await begin(client, choice), prng),
    isUndetermined: (error) => error instanceof CommitUndeterminedError,
  };
  if (!options.hasFrail) return access;
  return {
    ...access,
    beginFrail: async (choice, frailty: Frailty) => {
      const rpc = frailRpc(ports.rpc, frailty, host, prng);
      const txn = await begin(clientOver(withPrewritePort(cluster, ports, rpc), config), choice);
      return new OneTxn(txn, prng, frailty.kind === "dies" ? DEAD_MS : TIMEOUT_MS);
    },
    moveLeader: (key) => moveLeader(cluster, ports.mode.toPd(ports.mode.toWire(utf8(key)))),
  };
}
