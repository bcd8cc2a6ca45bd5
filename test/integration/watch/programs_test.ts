/**
 * Programs of users that watch, each in a process of its own, against a plain `rutile start`.
 *
 * @full
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type Client, type JsonForm, open } from "../../../src/open/index.js";
import { PATIENT } from "../../support/client/cluster.js";
import { runCtl } from "../../support/client/ctl.js";
import { eventually } from "../../support/eventually.js";
import { UserProgram } from "../../support/open/program.js";
import { ANY_PORTS, Rutile } from "../../support/process/rutile.js";
import { setUp } from "../../support/set_up.js";
import { tmpDir } from "../../support/tmp.js";
import { take } from "../../support/watch/changes.js";

let server: Rutile;
let pd: string;
let url: string;
let json: Client<JsonForm>;

setUp(test, async () => {
  server = new Rutile(["start", ...ANY_PORTS, "--data-dir", tmpDir("watch")]);
  pd = (await server.ready()).pd as string;
  url = `rutile://${pd}?connectTimeoutMs=${PATIENT.connectTimeoutMs}`;
  ({ json } = await open(url));
});
test.after(async () => {
  await json.close();
  await server.stop();
});

const FIRST_PROGRAM = `
const stopping = new AbortController();
const { signal } = stopping;
const db = await open(args[0]);
const { json } = db;
await json.put(["user", 10], { name: "Ada" });
await json.transaction(async (txn) => {
  const user = await txn.get(["user", 10]);
  await txn.put(["session", "x"], user, { ttlSeconds: 3600 });
});
console.log(await json.scan({ prefix: ["user"] }).toArray());
for await (const { type, key, value } of json.watch({ prefix: ["user"], initial: true, signal })) {
  console.log(type, key, value);
  if (type === "put") await json.delete(key);
  else stopping.abort();
}
await db.close();`;

test("one program runs on a directory and against a server", async () => {
  for (const target of [tmpDir("watch"), url]) {
    assert.equal((await new UserProgram(FIRST_PROGRAM, target).output()).split("\n"), [
      "[ { key: [ 'user', 10 ], value: { name: 'Ada' } } ]",
      "put [ 'user', 10 ] { name: 'Ada' }",
      "delete [ 'user', 10 ] undefined",
    ]);
  }
});

const WORKER = `
const { json } = await open(args[0]);
const stopping = new AbortController();
process.once("SIGTERM", () => stopping.abort());
const jobs = json.watch({ prefix: ["job"], initial: true, signal: stopping.signal });
await jobs.ready;
console.log("waiting");
for await (const { type, key } of jobs) {
  if (type !== "put") continue;
  const isMine = await json.transaction(async (txn) => {
    const job = await txn.get(key);
    if (job === undefined) return false;
    await txn.delete(key);
    await txn.put(["result", key[1]], job.n * job.n);
    return true;
  });
  if (isMine) console.log(key[1]);
}
await json.close();`;

test("a queue gives each job to one of the workers that wait, also the jobs from before them", async () => {
  const numbers = Array.from({ length: 30 }, (_, n) => n);
  const results = json.watch<number>({ prefix: ["result"] });
  for (const n of numbers.slice(0, 10)) await json.put(["job", n], { n });
  const workers = [new UserProgram(WORKER, url), new UserProgram(WORKER, url)];
  for (const worker of workers) await worker.printed("waiting");
  for (const n of numbers.slice(10)) await json.put(["job", n], { n });
  const squares = (await take(results, numbers.length)).map(({ value }) => value ?? -1);
  await results.return();
  for (const { child } of workers) child.kill("SIGTERM");
  const printed = (await Promise.all(workers.map((worker) => worker.output()))).join("\n");
  const ascending = (list: number[]): number[] => list.sort((a, b) => a - b);
  assert.equal(ascending(printed.match(/\d+/g)?.map(Number) ?? []), numbers);
  assert.equal(
    ascending(squares),
    numbers.map((n) => n * n),
  );
});

/** Keeps a copy of the cache in a Map, prints it after each transaction, and writes one entry itself. */
const CACHE = `
const { json } = await open(args[0]);
process.once("SIGTERM", () => json.close());
const copy = new Map();
const changes = json.watch({ prefix: ["cache"], initial: true });
await json.put(["cache", args[1]], "up");
for await (const { type, key, value, timestamp } of changes) {
  if (type === "put") copy.set(key[1], value);
  else copy.delete(key[1]);
  if (changes.checkpoint >= timestamp) console.log("<" + [...copy].sort().join(" ") + ">");
}`;

test("two processes share a cache, whose entries change together and expire", async () => {
  await json.put(["cache", "old"], 0);
  const processes = ["a", "b"].map((name) => new UserProgram(CACHE, url, name));
  const bothShow = (text: string) => Promise.all(processes.map((it) => it.printed(text)));
  await bothShow("<a,up b,up old,0>");
  await json.batch().delete(["cache", "old"]).put(["cache", "x"], 1).put(["cache", "y"], 2).write();
  await bothShow("<a,up b,up old,0>\n<a,up b,up x,1 y,2>");
  await json.expire(["cache", "x"], 1);
  await bothShow("<a,up b,up y,2>");
  assert.is(await json.get(["cache", "x"]), undefined);
  for (const { child } of processes) child.kill("SIGTERM");
  await Promise.all(processes.map((it) => it.output()));
});

test("ctl watch prints JSON Lines, goes on from a checkpoint, and refuses raw keys of V1", async () => {
  const ctl = (...args: string[]) => runCtl("--pd", pd, "--timeout", "300", "watch", ...args);
  await json.put(["note", 1], "two\nlines\u202e");
  const first = await ctl("--prefix", '["note"]', "--initial", "--limit", "1");
  const { checkpoint, timestamp, ...pair } = JSON.parse(first.out) as Record<string, string>;
  assert.equal(pair, { type: "put", key: '["note",1]', value: '"two\\nlines\u202e"' });
  assert.not.match(first.out, "\u202e");
  assert.is(first.error, `watching the changes after ${timestamp}`);
  await json.delete(["note", 1]);
  const { key, previous, type } = JSON.parse((await ctl('["note",1]', "--since", `${checkpoint}`, "--limit", "1")).out);
  assert.equal([type, key, previous], ["delete", pair.key, pair.value]);
  assert.match((await ctl("--no-txn")).error, "[RUTILE:Client:WatchUnsupported]");
  assert.is((await ctl("k", "--prefix", "k")).code, 2);
});

test("ctl watch ends well when it is interrupted, and when its reader has gone", async () => {
  const args = ["ctl", "--pd", pd, "--timeout", "300", "watch", "live"];
  const [stopped, unread] = [0, 1].map(() => new Rutile(args, { isServer: false }));
  assert.ok(stopped && unread);
  await eventually("both watch", () => [stopped, unread].every(({ stderr }) => stderr !== ""));
  unread.child.stdout?.destroy();
  await json.put("live", 1);
  await stopped.printed('"key":"live","value":"1"');
  const exits = await Promise.all([stopped.stop(), unread.exited]);
  assert.equal(exits, Array(2).fill({ code: 0, signal: null }));
});

test.run();
