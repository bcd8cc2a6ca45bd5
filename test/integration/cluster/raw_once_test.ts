/**
 * Raw writes whose answers are lost take effect once, in each key mode. The stores are processes.
 * @full
 * @timeout 400
 * @cluster
 */
import { suite } from "uvu";
import * as assert from "uvu/assert";
import { err, utf8 } from "../../../src/base/index.js";
import { TEXT, type TextForm } from "../../../src/client/coding.js";
import { assembleParts } from "../../../src/client/connect.js";
import type { ClientError } from "../../../src/client/errors.js";
import { RAW_CLIENT_DEFAULTS } from "../../../src/client/options/client.js";
import { PairOperations } from "../../../src/client/pairs/operations.js";
import type { ClientTime, StoreRpc } from "../../../src/client/ports.js";
import { RawPairs } from "../../../src/client/raw/pairs.js";
import { RawRequests } from "../../../src/client/raw/requests.js";
import type { SendReply } from "../../../src/client/rpc/batch_conn.js";
import { isRawWrite } from "../../../src/client/rpc/commands.js";
import { Cluster } from "../../../src/testing/index.js";
import { NO_DEADLINES, PATIENT, rejection } from "../../support/client/cluster.js";
import { connectParts } from "../../support/client/ports.js";
import { KEY_MODES } from "../../support/key_modes.js";
import { setUp } from "../../support/set_up.js";
import { tmpDir } from "../../support/tmp.js";

const KEY = "k";
const BROKEN: SendReply = err({ kind: "unreachable", message: "it broke", sent: true });

type Send = () => Promise<SendReply>;

class TextPairs extends PairOperations<TextForm> {
  constructor(requests: RawRequests) {
    super(new RawPairs(requests), TEXT);
  }
}

/** Returns a client whose next write goes through `meddle`, if that is set. */
async function meddledClient(cluster: Cluster, clocks: Partial<ClientTime> = {}) {
  const options = {
    ...RAW_CLIENT_DEFAULTS,
    ...PATIENT,
    ...NO_DEADLINES,
    pdEndpoints: cluster.pdEndpoints,
  };
  const parts = await connectParts({ ...options, apiVersion: "auto" }, "raw");
  const next: { meddle?: ((send: Send) => Promise<SendReply>) | undefined } = {};
  const rpc: StoreRpc = {
    noticesSilence: true,
    send(address, command, ...rest) {
      const send: Send = () => parts.rpc.send(address, command, ...rest);
      const { meddle } = next;
      if (meddle === undefined || !isRawWrite(command)) return send();
      next.meddle = undefined;
      return meddle(send);
    },
    close() {
      parts.rpc.close();
      parts.pd.close();
    },
  };
  const { signal } = new AbortController();
  const requests = new RawRequests(
    assembleParts({ ...parts, rpc, time: { ...parts.time, ...clocks } }, options),
    options,
    signal,
  );
  /** The next write is applied, and its answer is lost once `meanwhile` has run. */
  const loseAnswer = (meanwhile: () => Promise<unknown>): void => {
    next.meddle = async (send) => {
      const reply = await send();
      if (!reply.ok || reply.value.regionError !== null) {
        loseAnswer(meanwhile);
        return reply;
      }
      await meanwhile();
      return BROKEN;
    };
  };
  return {
    db: new TextPairs(requests),
    loseAnswer,
    next,
    rpc,
    [Symbol.dispose]: () => rpc.close(),
  };
}

function suiteOf(mode: keyof typeof KEY_MODES): { run(): void } {
  const test = suite(`raw writes once, ${mode}`);
  let cluster: Cluster;
  let client: Awaited<ReturnType<typeof meddledClient>>;
  const leader = (): Promise<number> => cluster.leaderOf(utf8(KEY), { kind: "raw" });

  /** Runs a write that freezes the leader, which thaws afterwards. */
  const withFrozenLeader = async <T>(write: (freeze: () => void) => Promise<T>): Promise<T> => {
    const store = await leader();
    try {
      return await write(() => cluster.pause(store));
    } finally {
      cluster.resume(store);
      await cluster.ready();
    }
  };

  setUp(test, async () => {
    cluster = new Cluster({ stores: 3, mode: "processes", config: KEY_MODES[mode] });
    await cluster.start();
    await cluster.ready();
    client = await meddledClient(cluster);
    await client.db.put(KEY, "first");
  });

  test.after(async () => {
    client.rpc.close();
    await cluster.stop();
  });

  test("a put that was applied before its store froze does not undo a later one", async () => {
    const { db } = client;
    await withFrozenLeader((freeze) => {
      client.loseAnswer(() => {
        freeze();
        return db.put(KEY, "B");
      });
      return db.put(KEY, "A");
    });
    assert.is(await db.get(KEY), "B");
  });

  test("a swap that waits at a frozen store gets its answer from the next leader", async () => {
    const { db } = client;
    await db.put(KEY, "1");
    const result = await withFrozenLeader((freeze) => {
      freeze();
      return db.compareAndSwap(KEY, "1", "2", { timeoutMs: Infinity });
    });
    assert.equal(result, { swapped: true, previous: "1" });
    assert.is(await db.get(KEY), "2");
  });

  test("no kind of write is repeated if only its answer was lost", async () => {
    const { db } = client;
    const writes: (() => Promise<unknown>)[] = [
      () => db.delete(KEY),
      () => db.batchPut([{ key: KEY, value: "A" }]),
      () => db.batchDelete([KEY]),
      () => db.deleteRange({ prefix: KEY }),
      async () => assert.ok((await db.compareAndSwap(KEY, "7", "A")).swapped),
    ];
    for (const write of writes) {
      await db.put(KEY, "7");
      client.loseAnswer(() => db.put(KEY, "7"));
      await write();
      assert.is(await db.get(KEY), "7", String(write));
    }
  });

  test("a request that arrives after its repeat is refused", async () => {
    const { db, next } = client;
    const late: Send[] = [];
    const holdBack = async (send: Send): Promise<SendReply> => {
      late.push(send);
      return BROKEN;
    };
    next.meddle = holdBack;
    await db.put(KEY, "A");
    next.meddle = holdBack;
    assert.not.ok((await db.compareAndSwap(KEY, "B", "C")).swapped);
    await db.put(KEY, "B");
    for (const send of late) await send();
    assert.is(await db.get(KEY), "B");
  });

  if (mode === "V1") {
    test("a swap is undetermined if all stores have restarted since", async () => {
      const { db } = client;
      await db.put(KEY, "1");
      client.loseAnswer(async () => {
        await Promise.all(cluster.stores.map(({ index }) => cluster.stopStore(index)));
        await Promise.all(cluster.stores.map(({ index }) => cluster.restart(index)));
      });
      const outcome = await db.compareAndSwap(KEY, "1", "2").then(
        ({ swapped }) => swapped,
        (error: ClientError) => error.code,
      );
      // A store that applies the entry again after its restart knows the answer.
      assert.ok([true, "RUTILE:Client:Undetermined"].includes(outcome), String(outcome));
    });
  }

  return test;
}

const forgetful = suite("raw writes once, at a leader that has not seen all");
const UNDETERMINED = /^RUTILE:Client:Undetermined: .*does not remember/;

async function onOneStore(work: (cluster: Cluster) => Promise<void>): Promise<void> {
  const config = { "replication.max-replicas": 2 };
  const cluster = new Cluster({ stores: 1, mode: "inProcess", dataDir: tmpDir("once"), config });
  await cluster.start();
  await cluster.ready();
  await work(cluster).finally(() => cluster.stop());
}

forgetful("after a restart, a put does not undo a later one, even if its client was suspended", () =>
  onOneStore(async (cluster) => {
    for (const clocks of [{}, { nowMs: () => 0, suspendedMs: () => performance.now() }]) {
      using client = await meddledClient(cluster, clocks);
      client.loseAnswer(async () => {
        await client.db.put(KEY, "B");
        await cluster.stopStore(0);
        await cluster.restart(0);
        await cluster.ready();
      });
      const outcome = await rejection(client.db.put(KEY, "A"));
      assert.is(await client.db.get(KEY), "B");
      assert.match(outcome, UNDETERMINED);
    }
  }),
);

forgetful("a snapshot hides the writes before it, and none after it", () =>
  onOneStore(async (cluster) => {
    using early = await meddledClient(cluster);
    early.loseAnswer(async () => {
      await early.db.put(KEY, "B");
      await cluster.addStore();
      await cluster.ready();
      for (const { id } of await cluster.regions()) await cluster.transferLeader(id, 1);
    });
    const outcome = await rejection(early.db.put(KEY, "A"));
    assert.is(await early.db.get(KEY), "B");
    assert.match(outcome, UNDETERMINED);

    // By the clocks, this attempt is older than the leader's memory.
    let suspendedMs = 0;
    using late = await meddledClient(cluster, { suspendedMs: () => suspendedMs });
    late.next.meddle = async () => {
      suspendedMs = 3_600_000;
      return BROKEN;
    };
    await late.db.put(KEY, "C");
    assert.is(await late.db.get(KEY), "C");
  }),
);

forgetful.run();
for (const mode of ["V1", "V1TTL", "V2"] as const) suiteOf(mode).run();
