/**
 * lock() as a program uses it, in each place.
 *
 * @variants PLACE=memory,directory,librocksdb,cluster
 */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type Client, type JsonForm, LockLostError, open } from "../../../src/open/index.js";
import { rejection } from "../../support/client/cluster.js";
import { eventually } from "../../support/eventually.js";
import { usePlace } from "../../support/open/places.js";
import { UserProgram } from "../../support/open/program.js";

const { each, name: place, options, target } = usePlace();
const isDirectory = place === "directory" || place === "librocksdb";
const shared = () => ({ ...options(), ...(isDirectory && { shared: true }) });
const ALL = { prefix: ["rutile", "lock"] };
const FOR_A_DAY = { ttlSeconds: 86_400 };
type Db = Client<JsonForm>;

function withDb(title: string, body: (db: Db) => Promise<void>): void {
  each(title, async () => {
    await using db = (await open(target(), options())).json;
    await body(db);
  });
}

function untilWaiting(db: Db, name: string, count: number): Promise<unknown> {
  const prefix = [...ALL.prefix, Buffer.from(name), "line"];
  return eventually(`${count} wait`, async () => (await db.count({ prefix })) === count);
}

withDb("holders take turns in order with growing tokens, and leave no key", async (db) => {
  const first = await db.lock("l");
  let last = first;
  const served: number[] = [];
  const turn = async (number: number): Promise<void> => {
    await using lock = await db.lock("l");
    assert.ok(last.signal.reason instanceof LockLostError && lock.token > last.token);
    last = lock;
    served.push(number);
    await db.put("sum", ((await db.get<number>("sum")) ?? 0) + 1);
  };
  const stopping = new AbortController();
  const aborted = rejection(db.lock("l", { signal: stopping.signal }));
  const numbers = Array.from({ length: 20 }, (_, i) => i);
  const turns = numbers.map(turn);
  await untilWaiting(db, "l", 1);
  stopping.abort();
  assert.match(await aborted, "Client:Aborted");
  for (const timeoutMs of [0, 20]) {
    assert.match(await rejection(db.lock("l", { timeoutMs })), /Timeout: the lock "l"/);
  }
  await Promise.all([first.release(), first.release(), ...turns]);
  assert.equal([served, await db.get("sum")], [numbers, 20]);
  await eventually("no key is left", async () => (await db.count(ALL)) === 0);
});

withDb("transactions share a lock without conflicts, and commit only while it is held", async (db) => {
  const lock = await db.lock(["guard", 1]);
  const write = (i: number) =>
    db.transaction((txn) => txn.put(["k", i], i), { lock, retry: 0, pessimistic: i % 4 === 0 });
  await Promise.all(Array.from({ length: 100 }, (_, i) => write(i)));
  const [writer, reader] = [await db.begin({ lock }), await db.begin({ lock })];
  await writer.put(["k", -1], 1);
  await db.deleteRange(ALL);
  const next = await db.lock(["guard", 1]);
  assert.match(await rejection(writer.commit()), /LockLost.*taken by another/);
  assert.match(await rejection(reader.commit()), "LockLost");
  assert.match(await rejection(write(-2)), "LockLost");
  assert.is(await db.count({ prefix: ["k"] }), 100);
  await lock.release();
  await db.transaction((txn) => txn.put("next", 1), { lock: next });
});

withDb("bad arguments are refused, and close() ends holders and waiters", async (db) => {
  const lock = await db.lock("c");
  const refused = [
    db.lock(""),
    db.lock("x".repeat(1025)),
    db.lock("x", { ttlSeconds: 0 }),
    db.lock("x", { ttl: 5 } as never),
    db.begin({ lock: { ...lock } }),
    db.put("k", 1, { lock } as never),
  ];
  for (const text of await Promise.all(refused.map(rejection))) assert.match(text, "InvalidArgument");
  await db.lock(new Uint8Array(1024));
  const waiting = rejection(db.lock("c"));
  await untilWaiting(db, "c", 1);
  await db.close();
  assert.ok(lock.signal.aborted);
  assert.match(await waiting, "Client:Closed");
  assert.match(await rejection(db.lock("c")), "Client:Closed");
  await using again = await open(target(), options());
  assert.is(await again.count(ALL), 0);
});

function start(code: string): UserProgram {
  const given = JSON.stringify(shared(), (_, value) => (value === Infinity ? 1e9 : value));
  const opening = "const db = await open(args[0], JSON.parse(args[1]));";
  return new UserProgram(opening + code, target(), given);
}

each("after unref(), a held lock lets the process end", async () => {
  assert.is(await start('await db.unref().lock("u"); console.log("held");').output(), "held");
});

if (place !== "memory") {
  each("the lock of a killed process passes on, also if it has served the directory", async () => {
    const holder = start('console.log("token", String((await db.lock("k", { ttlSeconds: 2 })).token));');
    await holder.printed("\n");
    await using db = await open(target(), shared());
    const waiting = db.lock("k");
    await db.timestamp();
    holder.child.kill("SIGKILL");
    await holder.ended;
    assert.ok((await waiting).token > BigInt(holder.stdout.replace("token", "")));
  });

  each("waiters that have died or stopped lose their turns, and the living keep their order", async () => {
    await using db = (await open(target(), shared())).json;
    const held = await db.lock("t", FOR_A_DAY);
    await using other = (await open(target(), shared())).json;
    const served: number[] = [];
    const turn = async (client: Db, number: number): Promise<void> => {
      await using _ = await client.lock("t", FOR_A_DAY);
      served.push(number);
    };
    const [absent, turns]: [UserProgram[], Promise<void>[]] = [[], []];
    for (const [ahead, client] of [db, other].entries()) {
      absent.push(start('await db.lock("t", { ttlSeconds: 2 });'));
      await untilWaiting(db, "t", 2 * ahead + 1);
      turns.push(turn(client, ahead));
      await untilWaiting(db, "t", 2 * ahead + 2);
    }
    turns.push(turn(db, 2));
    absent[0]?.child.kill("SIGSTOP");
    absent[1]?.child.kill("SIGKILL");
    await Promise.all([held.release(), ...turns]);
    absent[0]?.child.kill("SIGKILL");
    assert.equal(served, [0, 1, 2]);
  });

  each("a stopped process wakes without its lock, and cannot commit", async () => {
    await using db = await open(target(), shared());
    const holder = start(`
      const lock = await db.lock("s", { ttlSeconds: 2 });
      const { readSync, writeSync } = await import("node:fs");
      const work = async (txn) => {
        await txn.put("stale", "1");
        writeSync(1, "held ");
        readSync(0, Buffer.alloc(1));
        if (!lock.signal.aborted) throw new Error("it believes in its lock");
      };
      console.log(await db.transaction(work, { lock }).catch((error) => error.name));
      await db.close();`);
    await once(holder.child.stdout as NodeJS.ReadableStream, "data");
    holder.child.kill("SIGSTOP");
    await db.lock("s");
    holder.child.kill("SIGCONT");
    holder.child.stdin?.end("x");
    assert.match(await holder.output(), /LockLostError$/);
    assert.is(await db.get("stale"), undefined);
  });
}

if (isDirectory) {
  const holding = async (name: string): Promise<UserProgram> => {
    const program = start(`await db.lock("${name}", ${JSON.stringify(FOR_A_DAY)}); console.log("held");`);
    await program.printed("held");
    return program;
  };

  each("a restarted program has its lock at once", async () => {
    for (const signal of ["SIGINT", "SIGKILL"] as const) {
      const program = await holding("r");
      program.child.kill(signal);
      await program.ended;
    }
    await using db = await open(target(), options());
    await db.lock("r", { timeoutMs: 0 });
  });

  each("a living guest keeps its lock through a takeover, and a waiter notices its end", async () => {
    const [owner, guest] = [await holding("owner"), await holding("guest")];
    await using db = (await open(target(), shared())).json;
    owner.child.kill("SIGKILL");
    await owner.ended;
    await db.lock("owner", { timeoutMs: 0 });
    assert.match(await rejection(db.lock("guest", { timeoutMs: 0 })), "Timeout");
    const waiting = db.lock("guest");
    await untilWaiting(db, "guest", 1);
    guest.child.kill("SIGKILL");
    await waiting;
  });

  each("the fixture's holder and waiter have ended with their machine", async () => {
    await using db = await open(target(), options());
    const rows = readFileSync("test/fixtures/locks/layout_2.tsv", "utf8").trim().split("\n");
    const pairs = rows
      .map((row) => row.split("\t"))
      .map(([key = "", value = ""]) => ({ key: Buffer.from(key, "hex"), value }));
    // The last place is about to expire.
    await db.batchPut(pairs.slice(0, -1));
    await db.batchPut(pairs.slice(-1), { ttlSeconds: 0.5 });
    await db.lock("leader");
    const lease = await db.text.get(pairs[1]?.key as Buffer);
    assert.match(
      `${lease}`,
      new RegExp(`^{"ticket":"\\d+","ttlSeconds":90,"renewed":"\\d+","process":"${process.pid}@\\S*( \\S+){4}"}$`),
    );
  });
}

test.run();
