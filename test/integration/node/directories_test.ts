/**
 * Each command on the directory of each other: it serves all data, or refuses with advice and changes
 * nothing. And the ways from one store to several.
 * @full
 * @timeout 900
 * @cluster
 */
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { UpInfo } from "../../../src/node/index.js";
import { type OpenOptions, open } from "../../../src/open/index.js";
import { NO_DEADLINES, rejection } from "../../support/client/cluster.js";
import { eventually } from "../../support/eventually.js";
import { ANY_PORTS, ANY_STORE_PORTS, Rutile } from "../../support/process/rutile.js";
import { setUp } from "../../support/set_up.js";
import { tmpDir } from "../../support/tmp.js";

const FLAGS = {
  start: ANY_PORTS,
  up: ["--base-port", "0"],
  pd: ["--client-urls", "http://127.0.0.1:0"],
  store: ANY_STORE_PORTS,
};
type Server = keyof typeof FLAGS;
const QUICK = {
  RUTILE_RAFTSTORE_PD_STORE_HEARTBEAT_TICK_INTERVAL: "500ms",
  RUTILE_RAFTSTORE_RAFT_BASE_TICK_INTERVAL: "200ms",
};
const KEYS = Array.from({ length: 50 }, (_, i) => `key ${i}`);

function spawn(command: Server, dir: string, ...more: string[]): Rutile {
  return new Rutile([command, "--data-dir", dir, ...FLAGS[command], ...more], { env: QUICK });
}

async function serve(command: Server, dir: string, ...more: string[]) {
  const server = spawn(command, dir, ...more);
  const info = (await server.ready()) as UpInfo;
  const stop = async (): Promise<void> => assert.is((await server.stop()).code, 0, server.stderr);
  return { server, info, stop, pd: info.pd as string, url: `rutile://${info.pd}` };
}

async function fill(target: string, options: OpenOptions = {}): Promise<string> {
  const db = await open(target, { ...NO_DEADLINES, ...options });
  await Promise.all(KEYS.map((key) => db.text.put(key, key)));
  await db.close();
  return target;
}

async function assertServes(target: string): Promise<void> {
  const db = await open(target, NO_DEADLINES);
  assert.equal(await Promise.all(KEYS.map((key) => db.text.get(key))), KEYS);
  await db.text.put("another", "write");
  await db.close();
}

async function assertRuns(command: Server, dir: string, ...more: string[]): Promise<void> {
  const { info, stop, url } = await serve(command, dir, ...more);
  assert.is(info.not_ready, undefined);
  await assertServes(url);
  await stop();
}

function contentOf(dir: string): string[] {
  return ["", ...readdirSync(dir, { recursive: true, encoding: "utf8" })].sort().map((name) => {
    const stat = statSync(join(dir, name));
    return stat.isFile() ? `${name} ${stat.size} ${stat.mtimeMs}` : name;
  });
}

/** Where a store that fails to refuse would go. */
let strangePd: Awaited<ReturnType<typeof serve>>;
setUp(test, async () => {
  strangePd = await serve("pd", tmpDir("pd"));
});
test.after(() => strangePd.stop());

async function assertRefused(commands: readonly (Server | "open")[], dir: string, advised: Server) {
  const before = contentOf(dir);
  const advice = `rutile ${advised} --data-dir ${dir}`;
  for (const command of commands) {
    if (command === "open") assert.match(await rejection(open(dir)), advice);
    else {
      const more = { store: ["--pd-endpoints", strangePd.pd], up: ["--tls"], pd: [], start: [] };
      const server = spawn(command, dir, ...more[command]);
      assert.match(await server.ready().then(() => `${command} runs`, String), advice);
      assert.is((await server.exited).code, 1);
    }
    assert.equal(contentOf(dir), before, command);
  }
}

async function removeStore(pd: string, id: number): Promise<void> {
  const api = `http://${pd}/pd/api/v1`;
  assert.ok((await fetch(`${api}/config`, { method: "POST", body: '{"max-replicas":1}' })).ok);
  await eventually("the removal", async () => (await fetch(`${api}/store/${id}`, { method: "DELETE" })).ok);
}

for (const maker of ["open", "start", "up"] as const) {
  test(`a directory of ${maker} with one store goes back and forth`, async () => {
    const dir = tmpDir(maker);
    if (maker === "open") await fill(dir);
    else {
      const { stop, url } = await serve(maker, dir, ...(maker === "up" ? ["--stores", "1"] : []));
      await fill(url);
      await stop();
    }
    const members = readdirSync(dir);
    await assertRefused(["pd", "store"], dir, maker === "up" ? "up" : "start");
    await assertRuns("start", dir);
    await assertRuns("up", dir, "--stores", "1");
    await assertServes(dir);
    assert.equal(readdirSync(dir), members);
  });
}

test("the directories of pd and of store are for these commands alone", async () => {
  const [pdDir, storeDir] = [tmpDir("pd"), tmpDir("store")];
  const run = async (use: (url: string) => Promise<unknown>): Promise<void> => {
    const { pd, stop, url } = await serve("pd", pdDir);
    const store = await serve("store", storeDir, "--pd-endpoints", pd);
    await use(url);
    await store.stop();
    await stop();
  };
  await run(fill);
  await assertRefused(["open", "start", "up", "store"], pdDir, "pd");
  await assertRefused(["open", "start", "up", "pd"], storeDir, "store");
  await run(assertServes);
});

test("a directory of up with several stores is for up alone, which leaves out a removed one", async () => {
  const dir = tmpDir("up");
  const { pd, server, stop, url } = await serve("up", dir, "--stores", "2");
  await fill(url);
  await removeStore(pd, 1);
  await eventually("its end", () => /store-1 .* ended with exit code 0/.test(server.stderr));
  await stop();
  await assertRefused(["open", "start", "pd", "store"], dir, "up");
  await assertRuns("up", dir, "--stores", "2");
});

test("up grows a directory of open to three stores in its key mode, though it is killed on the way", async () => {
  const dir = await fill(tmpDir("grow"), { apiVersion: "V2" });
  for (const sign of ["GROWN_BY_UP", "store-2/db", "store-3/snap"]) {
    const up = spawn("up", dir);
    await eventually(sign, () => existsSync(join(dir, sign)));
    const { pid } = up.child;
    up.child.kill("SIGSTOP");
    const members = readFileSync(`/proc/${pid}/task/${pid}/children`, "utf8").match(/\d+/g) ?? [];
    for (const member of members) process.kill(Number(member), "SIGKILL");
    await up.kill();
    // What a crash leaves between the creation of a store's directory and its first write.
    if (sign === "GROWN_BY_UP") mkdirSync(join(dir, "store-2"), { recursive: true });
  }
  const { info, server, url } = await serve("up", dir);
  assert.is(info.not_ready, undefined);
  assert.equal(
    info.stores.map((store) => store.data_dir),
    ["store", "store-2", "store-3"].map((name) => join(dir, name)),
  );
  process.kill(info.stores[0]?.pid as number, "SIGKILL");
  await assertServes(url);
  await server.stop();
  await assertRefused(["open", "start", "pd", "store"], dir, "up");
});

test("up serves a directory in which an earlier version has put empty stores beside that of open", async () => {
  const dir = await fill(tmpDir("spoiled"));
  const { pd, stop } = await serve("pd", join(dir, "pd"));
  await (await serve("store", join(dir, "store-1"), "--pd-endpoints", pd)).stop();
  await stop();
  await assertRuns("up", dir, "--stores", "1");
});

test("start says that it is ready only once the stores that have joined it give a majority", async () => {
  const [grown, dir] = [await fill(tmpDir("grown")), tmpDir("start")];
  await assertRuns("up", grown, "--stores", "2");
  for (const name of ["pd", "store", "store-2"]) cpSync(join(grown, name), join(dir, name), { recursive: true });
  const { info, pd, server, stop, url } = await serve("start", dir);
  assert.match(info.not_ready ?? "", /no majority without the stores with the ids \d+; start them/);
  await server.printed("its cluster is incomplete");
  assert.not.match(server.stdout, "is ready");
  const second = await serve("store", join(dir, "store-2"), "--pd-endpoints", pd);
  await server.printed("is ready");
  assert.not.ok("not_ready" in (await server.ready()));
  await assertServes(url);
  await second.stop();
  await stop();
});

test("PD goes on when the store of start is removed, also after a restart", async () => {
  const [dir, otherDir] = [await fill(tmpDir("start")), tmpDir("store")];
  for (const isRestart of [false, true]) {
    const { info, pd, server, stop, url } = await serve("start", dir);
    assert.is(info.store === null, isRestart);
    const other = await serve("store", otherDir, "--pd-endpoints", pd);
    if (!isRestart) await removeStore(pd, 1);
    await eventually("the end of the store", () => server.stderr.includes("PD continues alone"));
    await assertServes(url);
    assert.is((await fetch(`http://${pd}/metrics`)).status, 200);
    await other.stop();
    await stop();
  }
});

test.run();
