/** What workers ask of the stores, and the clients and stores on which queues are refused. */
import { once } from "node:events";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { compareBytes } from "../../../src/base/index.js";
import { TEXT } from "../../../src/client/coding.js";
import { assembleParts } from "../../../src/client/connect.js";
import { TXN_CLIENT_DEFAULTS } from "../../../src/client/options/txn.js";
import { Queue } from "../../../src/client/queue/queue.js";
import { Queues } from "../../../src/client/queue/queues.js";
import { Transactions } from "../../../src/client/txn/transactions.js";
import { encodeArrayKey } from "../../../src/format/codec/index.js";
import type { Cluster } from "../../../src/testing/index.js";
import { NO_DEADLINES } from "../../support/client/cluster.js";
import { connectParts } from "../../support/client/ports.js";
import { eventually } from "../../support/eventually.js";
import { DirectWire, type Wire } from "../../support/txn/cluster.js";
import { gate, HOUR_MS, onStore, reaches, refusalOf, upTo } from "./support.js";

async function onWire(
  { pdEndpoints }: Cluster,
  hasFeed: boolean,
  body: (queue: Queue<string>, wire: Wire) => Promise<void>,
  more = {},
  clocks = {},
) {
  const options = { ...TXN_CLIENT_DEFAULTS, ...NO_DEADLINES, pdEndpoints, ...more };
  const real = await connectParts(options, "txn");
  const wire = new DirectWire();
  const openFeed = hasFeed && real.rpc.openFeed?.bind(real.rpc);
  const rpc = { ...wire.over(real.rpc), ...(openFeed && { openFeed }) };
  const transactions = new Transactions(
    assembleParts({ ...real, rpc, time: { ...real.time, ...clocks } }, options),
    options,
  );
  const queues = new Queues(transactions);
  try {
    await body(new Queue(queues, "q", TEXT), wire);
  } finally {
    await queues.closeBefore(() => transactions.close());
    real.rpc.close();
    real.pd.close();
  }
}

/** A store takes a second timestamp for every commit in one phase. An async commit says whether it needs one. */
const ASYNC = { onePc: false };

/** Returns for each async commit whether its start_ts is its only timestamp. */
function haveOneTimestamp({ requests }: Wire): boolean[] {
  return requests.flatMap(({ request }) => ("takesTimestamp" in request ? [!request.takesTimestamp] : []));
}

test("the signal of a job aborts if its worker was suspended for longer than its lease", () =>
  onStore({}, (_db, cluster) => {
    let suspendedMs = 0;
    const body = async (queue: Queue<string>, wire: Wire): Promise<void> => {
      await queue.add("");
      const signal = await new Promise<AbortSignal>((resolve) => {
        const handler = (job: { signal: AbortSignal }): Promise<unknown> => {
          resolve(job.signal);
          return once(job.signal, "abort");
        };
        queue.work(handler, { leaseMs: HOUR_MS });
      });
      // A renewal that came first would rightly keep the job.
      wire.before = () => (signal.aborted ? undefined : once(signal, "abort").then(() => {}));
      suspendedMs = HOUR_MS;
      await once(signal, "abort");
    };
    return onWire(cluster, true, body, {}, { suspendedMs: () => suspendedMs });
  }));

test("jobs share commits, an idle worker asks nothing, and its scans leave finished jobs behind", () =>
  onStore({}, (db, cluster) =>
    onWire(cluster, true, async (wired, wire) => {
      const queue = db.text.queue("q");
      await db.transaction((txn) => Promise.all(upTo(80).map(() => queue.add("", { txn }))));
      const [last] = await db.transaction((txn) => txn.reverseScan({ prefix: encodeArrayKey(["q"]) }).toArray());
      wired.work(() => {}, { concurrency: 8, leaseMs: HOUR_MS });
      await reaches(queue);
      assert.is(wire.sent("DirectPrewrite"), 80 / 8 + 1);
      wire.requests.length = 0;
      await new Promise((resolve) => setTimeout(resolve, 1500));
      assert.equal(wire.requests, []);
      await queue.add("");
      await reaches(queue);
      const starts = wire
        .of("Scan")
        .map(({ startKey }) => Buffer.from(startKey as Uint8Array))
        .filter((key) => key.includes("waiting"));
      assert.ok(starts.length > 0 && starts.every((start) => compareBytes(start, last?.key as Uint8Array) > 0));
      // Priorities cost this queue nothing: each look makes one further scan, for the leases and the timers.
      assert.is(wire.of("Scan").length, 2 * starts.length);
    }),
  ));

test("a lone add and a round take one timestamp and one write, and few rounds read", () =>
  onStore({}, (db, cluster) =>
    onWire(
      cluster,
      true,
      async (wired, wire) => {
        for (const _ of upTo(40)) await wired.add("");
        wired.work(() => {}, { leaseMs: HOUR_MS });
        await reaches(db.queue("q"));
        assert.equal(
          haveOneTimestamp(wire),
          upTo(81).map(() => true),
        );
        // A look makes two scans, and a slow machine more looks. After each, reads grow from 1 to 64 values.
        assert.ok(wire.sent("BatchGet") <= 2 * wire.sent("Scan"));
      },
      ASYNC,
    ),
  ));

test("a busy worker lets the store see the jobs and notifications that it has left behind", () =>
  onStore({}, (_, cluster) =>
    onWire(cluster, true, async (wired, wire) => {
      await Promise.all(upTo(1100).map(() => wired.add("")));
      wired.work(() => {}, { concurrency: 64, leaseMs: HOUR_MS });
      for (const section of ["bell", "waiting"]) {
        const head = encodeArrayKey(["q", section, 0]);
        await eventually(`a sweep of ${section}`, () =>
          wire
            .of("Scan")
            .some(({ limit, startKey }) => limit === 1 && compareBytes(startKey as Uint8Array, head) === 0),
        );
      }
    }),
  ));

test("a worker goes on although its commits take longer than the client's timeoutMs", () =>
  onStore({}, (db, cluster) => {
    const work = async (wired: Queue<string>, wire: Wire): Promise<void> => {
      const queue = db.text.queue("q");
      await queue.add("");
      // The direct call of each commit is lost, and only after the client's time is over.
      wire.lost.add("DirectPrewrite");
      wire.before = async (command) => {
        if (command === "DirectPrewrite") await new Promise((resolve) => setTimeout(resolve, 250));
      };
      wired.work(() => {}, { leaseMs: HOUR_MS });
      await reaches(queue);
      assert.ok(wire.sent("DirectPrewrite") > 2, "a round has failed");
    };
    return onWire(cluster, true, work, { timeoutMs: 200 });
  }));

test("a claim whose answer is lost still runs", () =>
  onStore({}, (db, cluster) => {
    const work = async (wired: Queue<string>, wire: Wire): Promise<void> => {
      const queue = db.text.queue("q");
      await queue.add("");
      wire.unanswered.add("DirectPrewrite").add("Prewrite");
      wire.before = () => {
        if (wire.sent("DirectPrewrite") > 1) wire.unanswered.clear();
      };
      let runs = 0;
      wired.work(() => runs++, { leaseMs: HOUR_MS });
      await reaches(queue);
      assert.is(runs, 1);
    };
    return onWire(cluster, true, work, { timeoutMs: 500 });
  }));

test("adds that run at once share commits, and keep their ids and their order", () =>
  onStore({}, (_, cluster) =>
    onWire(
      cluster,
      true,
      async (queue, wire) => {
        const ids = await Promise.all(upTo(80).map((i) => queue.add(`${i}`, i === 30 ? { timeoutMs: HOUR_MS } : {})));
        assert.equal(haveOneTimestamp(wire).sort(), [false, false, true]);
        const seen: string[] = [];
        queue.work(({ id, value }) => seen.push(`${id} ${value}`), { concurrency: 64 });
        await reaches(queue);
        assert.equal(
          seen,
          ids.map((id, i) => `${id} ${i}`),
        );
      },
      ASYNC,
    ),
  ));

test("a worker that is cut off aborts its run, and an idle one takes the job", () =>
  onStore({}, (db, cluster) =>
    onWire(cluster, true, async (wired, wire) => {
      const queue = db.text.queue("q");
      await queue.add("");
      const attempts: number[] = [];
      const signals: AbortSignal[] = [];
      const taken = async (): Promise<void> => void (await eventually("a second run", () => attempts[0]));
      wired.work(
        ({ signal }) => {
          wire.before = taken;
          signals.push(signal);
          return taken();
        },
        { leaseMs: 300 },
      );
      await eventually("the signal", () => signals[0]?.aborted);
      queue.work(({ attempt }) => attempts.push(attempt));
      await reaches(queue);
      assert.equal(attempts, [2]);
    }),
  ));

test("in an outage, close() waits for the store no longer than closeTimeoutMs", () =>
  onStore({}, (_, cluster) => {
    const body = async (queue: Queue<string>, wire: Wire): Promise<void> => {
      await queue.add("");
      const outage = gate();
      let isCutOff = false;
      const worker = queue.work(() => {
        wire.before = () => outage.opened;
        isCutOff = true;
      });
      await eventually("the run", () => isCutOff);
      // No call of this client has a limit, so nothing else can end this.
      await worker.close();
      outage.open();
    };
    return onWire(cluster, true, body, { closeTimeoutMs: 100, timeoutMs: Infinity });
  }));

test("without a change feed a worker ends with the reason", () =>
  onStore({}, (_, cluster) =>
    onWire(cluster, false, async (queue) => {
      assert.match(await refusalOf(() => queue.work(() => {}).closed), "WatchUnsupported");
    }),
  ));

test("connect() has queues beside raw pairs only in API V2", async () => {
  for (const hasTtl of [false, true]) {
    await onStore({ "storage.enable-ttl": hasTtl }, async (db) => {
      if (!hasTtl) await db.put("k", "v");
      assert.match(await refusalOf(() => db.queue("q")), "ApiVersionNotMatched");
    });
  }
  await onStore({ "storage.enable-ttl": true, "storage.api-version": 2 }, async ({ text }) => {
    const queue = text.queue("q");
    queue.work(({ value }) => text.put("k", value));
    await queue.add("v");
    await reaches(queue);
    assert.is(await text.get("k"), "v");
  });
});

test.run();
