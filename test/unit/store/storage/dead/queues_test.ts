/**
 * The head of a queue costs the same after ten times the jobs. The cost is counted, and it is the clock too.
 * @full
 * @alone
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type Iter, openMemoryEngine, type Snapshot } from "../../../../../src/engine/index.js";
import { DEAD_SPAN_DEFAULTS } from "../../../../../src/store/storage/dead/dead_spans.js";
import { DeadRig, MODES, type Mode, type Version } from "../../../../support/dead/rig.js";

const BATCH = 40;
const ROUNDS = 4;
const SEEK_COST = 10;

/**
 * An iterator costs a seek, and one for each key ever written between its first bound and the place where it
 * stops. So deleted entries count, as they do in RocksDB.
 */
class Queues {
  cost = 0;
  now = 1;
  readonly engine = openMemoryEngine(() => {});
  private readonly written = openMemoryEngine(() => {});
  private idleMs = 0;
  private rig: DeadRig;

  constructor(
    private readonly mode: Mode,
    private readonly reverse: boolean,
  ) {
    this.rig = this.start();
  }

  async restart(): Promise<void> {
    await this.rig.spans.stop();
    this.rig = this.start();
  }

  /** Scans meet greater numbers later. */
  key(queue: string, number: number): string {
    return `r/${queue}/${5e8 + (this.reverse ? -number : number)}`;
  }

  async write(keys: readonly string[], type: Version["type"], expires?: number): Promise<void> {
    const [batch, marks] = [this.engine.newWriteBatch(), this.written.newWriteBatch()];
    const ts = ++this.now;
    for (const key of keys) {
      this.rig.write(batch, key, { type, ts, expires });
      marks.put("default", this.rig.entryKey(key, ts), Uint8Array.of());
    }
    await Promise.all([this.engine.write(batch, { sync: false }), this.written.write(marks, { sync: false })]);
  }

  /** Returns the first keys, once the survey that the scan has caused is over. */
  async head(prefix: string, limit: number, time = this.now): Promise<string[]> {
    const region = this.rig.region(this.snapshot());
    const scan = this.rig.scan(region, {
      from: prefix,
      to: `${prefix}~`,
      reverse: this.reverse,
      limit,
      time,
    });
    while (!scan.step(256));
    scan.close();
    region.close();
    await this.rig.spans.surveying;
    this.idleMs += 1000;
    return scan.rows.map((row) => row.replace(/=.*/, ""));
  }

  private start(): DeadRig {
    return new DeadRig(
      this.mode,
      { ...DEAD_SPAN_DEFAULTS, sampleMs: 0 },
      {
        engine: {
          observeWrites: (it) => this.engine.observeWrites(it),
          snapshot: () => this.snapshot(),
        },
        scheduler: { step: async (_job, run) => run({ items: 1, bytes: 1 }) },
        monotonicMs: () => this.idleMs + this.cost / 1000,
      },
    );
  }

  private snapshot(): Snapshot {
    const snapshot = this.engine.snapshot();
    const iterate = snapshot.iterate.bind(snapshot);
    snapshot.iterate = (cf, options): Iter => {
      const iter = iterate(cf, options);
      const close = iter.close.bind(iter);
      const seekToEdge = this.reverse ? "seekToLast" : "seekToFirst";
      const begin = iter[seekToEdge].bind(iter);
      // A scan in reverse has a second iterator, which only seeks single keys.
      let isScanning = false;
      iter[seekToEdge] = () => {
        isScanning = cf !== "lock";
        return begin();
      };
      iter.close = () => {
        const { lower, upper } = options;
        const stop = iter.valid ? iter.key() : undefined;
        const passed = this.reverse ? { start: stop ?? lower, end: upper } : { start: lower, end: stop ?? upper };
        const keyBytes = this.rig.entryKey(this.key("a", 0), 1).length;
        if (isScanning) this.cost += SEEK_COST + this.written.approximateSize("default", passed) / keyBytes;
        close();
      };
      return iter;
    };
    return snapshot;
  }
}

type Round = (queues: Queues, jobs: (queue: string) => string[], round: number) => Promise<void>;

async function work(
  queues: Queues,
  prefix: string,
  keys: readonly string[],
  stuck: readonly string[] = [],
): Promise<void> {
  await queues.write(keys, "put");
  assert.equal(await queues.head(prefix, stuck.length + 1), [...stuck, keys[0]]);
  await queues.write(keys, "delete");
  assert.equal(await queues.head(prefix, stuck.length + 1), stuck);
}

const SHAPES: Record<string, Round> = {
  "a queue": (queues, jobs) => work(queues, "r/a", jobs("a")),
  "a stack": (queues, _jobs, round) => {
    const keys = Array.from({ length: BATCH }, (_, i) => queues.key("a", i - round * BATCH));
    return work(queues, "r/a", keys);
  },
  "a queue behind stuck jobs": async (queues, jobs, round) => {
    const stuck = [-3, -2, -1].map((number) => queues.key("a", number));
    if (round === 0) await queues.write(stuck, "put");
    await work(queues, "r/a", jobs("a"), stuck);
  },
  "a queue whose old jobs come back": async (queues, jobs, round) => {
    await work(queues, "r/a", [queues.key("a", (round * BATCH) / 2 - 1), ...jobs("a")]);
  },
  "several queues": async (queues, jobs) => {
    for (const queue of ["a", "b"]) await work(queues, `r/${queue}`, jobs(queue));
  },
  "priorities under one scan": async (queues, jobs) => {
    const keys = ["a", "b", "c"].flatMap(jobs);
    await queues.write(keys, "put");
    await queues.write(keys, "delete");
    assert.equal(await queues.head("r/", 1), []);
  },
  "a queue after restarts": async (queues, jobs, round) => {
    if (round % (5 * ROUNDS) === 3 * ROUNDS) await queues.restart();
    await work(queues, "r/a", jobs("a"));
  },
};

const expiring: Round = async (queues, jobs) => {
  await queues.write(jobs("a"), "put", queues.now + 2);
  assert.equal(await queues.head("r/a", 1), jobs("a").slice(0, 1));
};

const withLateReader: Round = async (queues, jobs, round) => {
  await work(queues, "r/a", jobs("a"));
  if (round > 1) assert.equal(await queues.head("r/a", 1, queues.now - 3), [queues.key("a", (round - 1) * BATCH)]);
};

function steady(title: string, mode: Mode, run: Round): void {
  for (const reverse of [false, true]) {
    test(`${mode}: ${title}${reverse ? ", in reverse" : ""}`, async () => {
      const queues = new Queues(mode, reverse);
      const costs: number[] = [];
      for (let round = 0; round < 10 * ROUNDS; round++) {
        const jobs = (queue: string) => Array.from({ length: BATCH }, (_, i) => queues.key(queue, round * BATCH + i));
        await run(queues, jobs, round);
        if (round % ROUNDS === ROUNDS - 1) costs.push(queues.cost);
      }
      const [first = 0, last = 0] = [costs[0], queues.cost - (costs.at(-2) ?? 0)];
      assert.ok(last <= 2 * first, `the first rounds cost ${first}, the last ${last}`);
    });
  }
}

for (const mode of MODES) {
  // With TTL, deletions are those of V1.
  if (mode !== "V1TTL") for (const [title, run] of Object.entries(SHAPES)) steady(title, mode, run);
  if (mode !== "V1") steady("jobs that expire", mode, expiring);
}
steady("a reader that began a few rounds ago", "txn", withLateReader);

test.run();
