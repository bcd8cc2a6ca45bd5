/** Runs every sequence of calls on a key, with another's commit in each gap, and compares it with the model. */
import * as assert from "uvu/assert";
import type { Client, TextForm, Transaction } from "../../../src/open/index.js";
import {
  BASIC_CALLS,
  CALLS,
  type CallName,
  CONFLICT,
  DONE,
  type Mode,
  SequenceModel,
  type Value,
} from "./sequence_model.js";

type Db = Client<TextForm>;
type Txn = Transaction<TextForm>;
type Call = (txn: Txn, key: string, value: string) => Promise<Value | boolean>;

export const MODES: readonly Mode[] = [true, false].flatMap((pessimistic) =>
  (["snapshot", "serializable", "readCommitted"] as const).map((isolation) => ({
    isolation,
    pessimistic,
  })),
);

/** Cases that run in step, each on its own key. Their rivals share one commit. */
const TOGETHER = 256;
/** Values are numbers, so far apart that no increments turn one into another. */
const [OLD, THEIRS] = ["100", "200"];
const ours = (at: number): string => `${at + 3}00`;
const done = (): string => DONE;
const nameOf = (error: Error): string => error.constructor.name;

/** The ways to make a call, which cases take in turn. */
const WAYS: Readonly<Record<CallName, readonly Call[]>> = {
  get: [(txn, key) => txn.get(key), async (txn, key) => (await txn.batchGet([key]))[0]],
  scan: [
    async (txn, prefix) => (await txn.scan({ prefix }).toArray())[0]?.value,
    async (txn, prefix) => (await txn.reverseScan({ prefix, limit: 1 }).toArray())[0]?.value,
  ],
  getForUpdate: [
    (txn, key) => txn.getForUpdate(key),
    async (txn, key) => (await txn.lockKeys([key], { returnValues: true }))[0],
  ],
  lock: [(txn, key) => txn.lockKeys([key]).then(done)],
  put: [
    (txn, key, value) => txn.put(key, value).then(done),
    (txn, key, value) => txn.batchPut([{ key, value }]).then(done),
  ],
  delete: [(txn, key) => txn.delete(key).then(done), (txn, key) => txn.batchDelete([key]).then(done)],
  insert: [(txn, key, value) => txn.insert(key, value).then(done)],
  expire: [(txn, key) => txn.expire(key, 100_000)],
  increment: [(txn, key) => txn.increment(key).then(String)],
  count: [(txn, prefix) => txn.count({ prefix }).then(String)],
  deleteRange: [
    (txn, prefix) => txn.deleteRange({ prefix }).then(done),
    (txn, key) => txn.deleteRange(key, `${key}~`, { limit: 1 }).then(done),
  ],
};

interface Case {
  readonly calls: readonly CallName[];
  readonly initial: Value;
  /** What another commits before the call with this index; the last index is the commit. */
  readonly rival: { readonly gap: number; readonly value: Value } | undefined;
}

function sequencesOf(length: number, calls: readonly CallName[]): CallName[][] {
  if (length === 0) return [[]];
  return sequencesOf(length - 1, calls).flatMap((head) => calls.map((call) => [...head, call]));
}

/** Leaves out the gaps in which the key is locked. The case without a rival shows that nobody gets in there. */
function casesOf(calls: readonly CallName[], initial: Value, mode: Mode): Case[] {
  const cases: Case[] = [{ calls, initial, rival: undefined }];
  const model = new SequenceModel(mode, initial);
  for (const [gap, call] of [...calls, undefined].entries()) {
    if (mode.pessimistic && model.isClaimed) break;
    for (const value of [THEIRS, undefined]) {
      if (value !== initial) cases.push({ calls, initial, rival: { gap, value } });
    }
    if (call !== undefined) model.call(call, "");
  }
  return cases;
}

class Trial {
  private static count = 0;
  private readonly id = Trial.count++;
  readonly key = `k${`${this.id}`.padStart(8, "0")}`;
  readonly model: SequenceModel;
  readonly title: string;

  constructor(
    readonly given: Case,
    private readonly mode: Mode,
  ) {
    this.model = new SequenceModel(mode, given.initial);
    this.title = JSON.stringify({ ...mode, ...given });
  }

  async call(txn: Txn, at: number): Promise<void> {
    const name = this.given.calls[at] as CallName;
    const call = WAYS[name][(this.id >> at) % WAYS[name].length] as Call;
    const result = await call(txn, this.key, ours(at)).catch(nameOf);
    assert.is(result, this.model.call(name, ours(at)), `call ${at} of ${this.title}`);
  }

  async commit(txn: Txn, db: Db): Promise<void> {
    const { key, model, title } = this;
    const isContested = this.given.rival === undefined && model.excludesRivals;
    const late = isContested ? await db.begin({ pessimistic: this.mode.pessimistic }) : undefined;
    const lateEnd = await late?.put(key, "late", { lockWaitMs: 0 }).then(done, nameOf);
    if (late?.isPessimistic) assert.is(lateEnd, "LockTimeoutError", `a rival of ${title}`);
    const writesElsewhere = this.id % 5 === 0;
    if (writesElsewhere) await txn.put(`other ${key}`, "");
    const end = await txn.commit().then(done, nameOf);
    assert.ok(model.endings(writesElsewhere).includes(end), `${end} at the commit of ${title}`);
    if (end === DONE) model.commit();
    if (end === DONE && lateEnd === DONE) {
      assert.is(await late?.commit().then(done, nameOf), CONFLICT, `a late rival of ${title}`);
    }
    await late?.rollback();
  }
}

/** Commits what the models of the trials take for the newest values. */
async function writeNewest(db: Db, trials: readonly Trial[]): Promise<void> {
  const batch = db.batch();
  for (const { key, model } of trials) {
    if (model.newest === undefined) batch.delete(key);
    else batch.put(key, model.newest);
  }
  await batch.write();
}

async function runInStep(db: Db, mode: Mode, cases: readonly Case[], length: number): Promise<void> {
  const trials = cases.map((given) => new Trial(given, mode));
  await writeNewest(
    db,
    trials.filter(({ given }) => given.initial !== undefined),
  );
  const running = await Promise.all(trials.map(async (trial) => ({ trial, txn: await db.begin(mode) })));
  for (let gap = 0; gap <= length; gap++) {
    const disturbed = trials.filter(({ given }) => given.rival?.gap === gap);
    for (const { given, model } of disturbed) model.newest = given.rival?.value;
    await writeNewest(db, disturbed);
    await Promise.all(running.map(({ trial, txn }) => (gap < length ? trial.call(txn, gap) : trial.commit(txn, db))));
  }
  const values = await db.batchGet(trials.map(({ key }) => key));
  for (const [i, { model, title }] of trials.entries()) assert.is(values[i], model.newest, `the value after ${title}`);
}

/** Checks all sequences of `length` calls, on a key that has a value and on one that has none. */
export async function checkSequences(db: Db, mode: Mode, length: number): Promise<void> {
  // Four of all calls would take over three times as long.
  const cases = sequencesOf(length, length < 4 ? CALLS : BASIC_CALLS).flatMap((calls) =>
    [OLD, undefined].flatMap((initial) => casesOf(calls, initial, mode)),
  );
  for (let at = 0; at < cases.length; at += TOGETHER) {
    await runInStep(db, mode, cases.slice(at, at + TOGETHER), length);
  }
}
