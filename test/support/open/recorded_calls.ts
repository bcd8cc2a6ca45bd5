/** Programs that make direct calls on a few keys of a cluster, and porcupine's verdict on what they saw. */
import { setTimeout as sleep } from "node:timers/promises";
import { Prng } from "../../../src/base/index.js";
import { ClientError, CommitUndeterminedError } from "../../../src/client/index.js";
import { type Client, open } from "../../../src/open/index.js";
import { PATIENT } from "../client/cluster.js";
import { eventually } from "../eventually.js";
import { type CheckResult, verdictOf } from "../interop.js";
import { Subprocess } from "../process/subprocess.js";

export const RECORDED_KEYS = ["k0", "k1", "k2"];
const PROGRAMS = 4;
const THINK_MAX_MS = 20;
const BRIEF = { timeoutMs: 5000 };

/** A missing key has "". */
type Values = Record<string, string>;
/** A call notes what it will write before that can leave, and what it has read when it knows. */
type Seen = { reads: Values; writes: Values };

const nanos = (): number => Math.round(performance.now() * 1e6);
const valuesOf = (keys: readonly string[], found: readonly (string | undefined)[]): Values =>
  Object.fromEntries(keys.map((key, i) => [key, found[i] ?? ""]));

export class RecordedCalls {
  acknowledged = 0;
  private readonly records: object[] = [];
  private readonly clients: Client[] = [];
  private loops: Promise<void>[] = [];
  private isStopped = false;
  private values = 0;

  async start(pdEndpoints: readonly string[], seed: number): Promise<void> {
    for (let i = 0; i < PROGRAMS; i++) this.clients.push(await open(`rutile://${pdEndpoints}`, PATIENT));
    this.loops = this.clients.map(({ text }, i) => this.loop(text, new Prng(BigInt(seed + i))));
  }

  /** `program` is test/interop/go/history. */
  async finish(program: string): Promise<CheckResult> {
    this.isStopped = true;
    await Promise.all(this.loops);
    const db = (this.clients[0] as Client).text;
    await eventually("the last read", () =>
      this.record(async (seen) => {
        seen.reads = valuesOf(RECORDED_KEYS, await db.batchGet(RECORDED_KEYS, BRIEF));
      }),
    );
    const checker = new Subprocess([program, "-recorded"]);
    checker.child.stdin?.end(JSON.stringify(this.records));
    return verdictOf(checker);
  }

  async close(): Promise<void> {
    this.isStopped = true;
    await Promise.all(this.clients.map((client) => client.close()));
  }

  private async loop(db: Client["text"], prng: Prng): Promise<void> {
    let last: Values = {};
    while (!this.isStopped) {
      await this.record(async (seen) => {
        await this.call(db, prng, seen, last);
        last = { ...last, ...seen.reads, ...seen.writes };
      });
      await sleep(prng.below(THINK_MAX_MS));
    }
  }

  /** A call that has failed in another way is left out, so nobody may read what it was to write. */
  private async record(call: (seen: Seen) => Promise<void>): Promise<boolean> {
    const [seen, calledAt] = [{ reads: {}, writes: {} }, nanos()];
    try {
      await call(seen);
    } catch (error) {
      if (!(error instanceof ClientError)) throw error;
      if (error instanceof CommitUndeterminedError) this.records.push({ ...seen, call: calledAt });
      return false;
    }
    this.records.push({ ...seen, call: calledAt, return: nanos() });
    this.acknowledged++;
    return true;
  }

  private call(db: Client["text"], prng: Prng, seen: Seen, last: Values): Promise<unknown> {
    const [key, other] = [prng.pick(RECORDED_KEYS), prng.pick(RECORDED_KEYS)];
    const value = `v${this.values++}`;
    const get = async (): Promise<void> => {
      seen.reads = valuesOf([key], [await db.get(key, BRIEF)]);
    };
    return prng.pick([
      get,
      get,
      async () => {
        seen.reads = valuesOf(RECORDED_KEYS, []);
        for await (const pair of db.scan({ prefix: "k", ...BRIEF })) seen.reads[pair.key] = pair.value;
      },
      () => {
        seen.writes = { [key]: value };
        return db.put(key, value, BRIEF);
      },
      async () => {
        [seen.reads, seen.writes] = [valuesOf([key], [last[key]]), { [key]: value }];
        const { previous, swapped } = await db.compareAndSwap(key, last[key] || undefined, value, BRIEF);
        if (!swapped) [seen.reads, seen.writes] = [valuesOf([key], [previous]), {}];
      },
      () =>
        db.transaction(async (txn) => {
          seen.reads = valuesOf([key, other], await txn.batchGet([key, other]));
          // Snapshot isolation is linearizable for a transaction that writes all it has read.
          seen.writes = { [key]: value, [other]: value };
          for (const each of [key, other]) await txn.put(each, value);
        }, BRIEF),
    ])();
  }
}
