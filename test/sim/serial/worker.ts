/** A client that reads lists in every way and appends to others, in production's serializable transactions. */

import type { Prng } from "../../../src/base/index.js";
import type { TextForm } from "../../../src/client/coding.js";
import { ClientError } from "../../../src/client/errors.js";
import type { Client } from "../../../src/client/index.js";
import { CommitUndeterminedError } from "../../../src/client/txn/errors.js";
import type { Transaction } from "../../../src/client/txn/transaction.js";
import { clientOver } from "../../support/client/ports.js";
import type { SimCluster } from "../cluster/cluster.js";
import type { SimHost } from "../machine/host.js";
import { clientConfig, commitTimeoutMs } from "../txn/client.js";
import { lateCommitRpc } from "../txn/frail.js";
import { type ListScan, parseList, type TxnHistory, type TxnOperation, type TxnOutcome } from "../txn/history.js";
import { clientPorts } from "../txn/ports.js";
import { withPrewritePort } from "../txn/prewrite_port.js";
import { Meeting } from "../workload/meeting.js";
import type { StepWorker } from "../workload/steps.js";
import { ALL_KEYS, liveKeys } from "./keys.js";

export interface SerialShared {
  readonly history: TxnHistory;
  /** The lists at the end of the run. */
  finals: ReadonlyMap<string, readonly number[]>;
  nextValue: number;
}

/** One run of a transaction, and what it has done so far. */
interface Run {
  readonly txn: Transaction<TextForm>;
  readonly operations: TxnOperation[];
}

const STEPS = ["get", "batchGet", "scan", "scan", "getForUpdate", "append"] as const;
const FIRST_READS = ["get", "batchGet", "scan"] as const;
const SKEWED = 3;

export class SerialWorker implements StepWorker {
  private readonly client: Client;
  /** Its commits have their timestamps before they are sent, so only max_ts keeps them above a store's check. */
  private readonly foreign: Client;
  private readonly usesLink: boolean;

  constructor(
    cluster: SimCluster,
    private readonly number: number,
    private readonly host: SimHost,
    private readonly prng: Prng,
    private readonly shared: SerialShared,
  ) {
    const { options } = cluster.deps;
    const ports = clientPorts(cluster, host, prng, "txn");
    // One client leaves the others time between the check of its reads and its commit.
    const rpc = number === 0 ? lateCommitRpc(ports.rpc, host, prng) : ports.rpc;
    this.client = clientOver({ ...ports, rpc }, clientConfig(options));
    this.foreign = clientOver(withPrewritePort(cluster, ports, rpc), clientConfig(options));
    this.usesLink = options.usesLink === true;
  }

  anything(): Promise<boolean> {
    const { prng, shared } = this;
    if (this.usesLink && prng.ratio(1, 4)) return this.skew();
    return this.transact(async (run) => {
      const keys = liveKeys(prng, shared.history.committed);
      for (let left = prng.range(1, 3); left > 0; left--) await this.step(run, keys);
      if (prng.ratio(1, 2)) await this.append(run, prng.pick(keys));
    });
  }

  /** Transactions that read each other's keys commit at once, so that a store checks one while it writes another. */
  private async skew(): Promise<boolean> {
    const { prng, shared } = this;
    const keys = liveKeys(prng, shared.history.committed);
    const first = prng.below(keys.length - SKEWED + 1);
    const near = keys.slice(first, first + SKEWED);
    const meeting = new Meeting(this.host, SKEWED);
    const results = near.map((key) => {
      const client = prng.ratio(1, 3) ? this.foreign : this.client;
      return this.transact(async (run) => {
        if (client === this.client) await this.step(run, near, prng.pick(FIRST_READS));
        await this.append(run, key);
        await meeting.arrive();
      }, client);
    });
    return (await Promise.all(results)).includes(true);
  }

  readAll(): Promise<boolean> {
    return this.transact(async (run) => {
      const all = { ...ALL_KEYS, reverse: false, limit: Infinity };
      this.shared.finals = new Map(await this.scan(run, all, 256));
    });
  }

  /** Commits `work` through begin() or transaction(). Each of its runs has a record of its own. */
  private async transact(work: (run: Run) => Promise<void>, client = this.client): Promise<boolean> {
    const { host, number, prng } = this;
    const { history } = this.shared;
    const options = {
      isolation: "serializable",
      pessimistic: prng.ratio(1, 3),
      asyncCommit: prng.ratio(1, 2),
      onePc: prng.ratio(this.usesLink ? 3 : 1, this.usesLink ? 4 : 2),
    } as const;
    let record = history.begin(number, host.localUs);
    let runs = 0;
    const run = ({ text }: Transaction, steps = work): Promise<void> => {
      if (runs++ > 0) {
        history.end(record, "aborted", host.localUs);
        // This run has its start_ts already, so the present time would be too late for its call.
        record = history.begin(number, record.calledUs);
      }
      return steps({ txn: text, operations: record.operations });
    };
    const readingFirst = (txn: Transaction): Promise<void> =>
      run(txn, async (own) => {
        await this.step(own, liveKeys(prng, history.committed), prng.pick(FIRST_READS));
        await work(own);
      });
    let outcome: TxnOutcome = "committed";
    let begun: Transaction | undefined;
    try {
      if (prng.ratio(1, 2)) {
        const steps = this.usesLink && client === this.client && prng.ratio(3, 4) ? readingFirst : run;
        const committing = async (txn: Transaction): Promise<void> => {
          await steps(txn);
          record.commitTs = await txn.commit();
        };
        // The third attempt locks keys that the second has only read.
        await client.transaction(committing, { ...options, retry: 2 });
      } else {
        begun = await client.begin(options);
        await run(begun);
        record.commitTs = await begun.commit({ timeoutMs: commitTimeoutMs(prng) });
      }
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      outcome = error instanceof CommitUndeterminedError ? "unknown" : "aborted";
      await begun?.rollback();
    }
    history.end(record, outcome, host.localUs);
    return outcome === "committed";
  }

  private async step(run: Run, keys: readonly string[], step = this.prng.pick(STEPS)): Promise<void> {
    const { prng } = this;
    const [key, other] = [prng.pick(keys), prng.pick(keys)];
    if (step === "append") {
      await this.append(run, key);
    } else if (step === "batchGet") {
      const [first, second] = await run.txn.batchGet([key, other]);
      noteRead(run, key, first);
      noteRead(run, other, second);
    } else if (step === "scan") {
      const [start, last] = key < other ? [key, other] : [other, key];
      const how = { reverse: prng.ratio(1, 2), limit: prng.pick([1, 2, Infinity]) };
      await this.scan(run, { start, end: `${last}~`, ...how }, prng.pick([1, 2, 256]));
    } else {
      noteRead(run, key, await run.txn[step](key));
    }
  }

  private async scan(
    { operations, txn }: Run,
    asked: Omit<ListScan, "kind" | "found">,
    pageSize: number,
  ): Promise<ListScan["found"]> {
    const { reverse, ...range } = asked;
    const pairs = await txn[reverse ? "reverseScan" : "scan"]({ ...range, pageSize }).toArray();
    const found = pairs.map(({ key, value }) => [key, parseList(value)] as const);
    operations.push({ kind: "scan", ...asked, found });
    return found;
  }

  private async append(run: Run, key: string): Promise<void> {
    const { prng, shared } = this;
    const { operations, txn } = run;
    const list = noteRead(run, key, await (prng.ratio(1, 3) ? txn.getForUpdate(key) : txn.get(key)));
    const value = shared.nextValue++;
    operations.push({ kind: "append", key, value });
    const write = list.length === 0 && prng.ratio(1, 2) ? "insert" : "put";
    await txn[write](key, [...list, value].join());
  }
}

function noteRead({ operations }: Run, key: string, text: string | undefined): readonly number[] {
  const list = parseList(text ?? "");
  operations.push({ kind: "read", key, list });
  return list;
}
