/**
 * A process that finds a limit of 512 MiB and one core stays below it, with more data than its buffers may hold.
 * @full
 * @alone
 * @timeout 1800
 */

import { randomBytes } from "node:crypto";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB } from "../../../src/base/index.js";
import { open } from "../../../src/open/index.js";
import { bindingPresent } from "../../support/engine/harness.js";
import { canShimSyncs } from "../../support/engine/sync_shim.js";
import { eventually } from "../../support/eventually.js";
import { runInline } from "../../support/open/inline.js";
import { containerEnv, peakBytes } from "../../support/process/container.js";
import { ANY_PORTS, ANY_STORE_PORTS, Rutile } from "../../support/process/rutile.js";
import { requires } from "../../support/requires.js";
import { tmpDir } from "../../support/tmp.js";

const LIMIT_BYTES = 512 * MIB;
const BATCHES = 250;
const [PAIRS, VALUE_BYTES] = [20, 50_000];

const WRITE = `await Promise.all([0, 1].map(async (first) => {
  for (let batch = first; batch < BATCHES; batch += 2) {
    const pairOf = (_, i) => ({ key: batch + "/" + i, value: crypto.randomBytes(VALUE_BYTES) });
    await db.batchPut(Array.from({ length: PAIRS }, pairOf), { timeoutMs: 120_000 });
  }
}));`;

const onLinux = requires("cc on Linux", canShimSyncs) ? test : test.skip;

function assertFits(what: string, bytes: number): void {
  console.log(`${what}: at most ${Math.round(bytes / MIB)} MiB`);
  assert.ok(bytes < LIMIT_BYTES, what);
}

async function assertProgramFits(what: string, config: object, code: string, dir = tmpDir("budget")): Promise<void> {
  const program = `const db = await open(dir, { config });
    ${code}
    await db.close();
    console.log(process.resourceUsage().maxRSS);`;
  const values = {
    dir,
    target: tmpDir("backup"),
    config,
    BATCHES,
    PAIRS,
    VALUE_BYTES,
  };
  const printed = await runInline(program, values, { env: containerEnv(LIMIT_BYTES, 1) });
  assertFits(what, 1024 * Number(printed));
}

onLinux("a program with a continuous backup, its restore, and a full backup", async () => {
  const config = { "backup.continuous": tmpDir("backup") };
  const caughtUp = `for (const end = Date.now(); !((await db.backupStatus()).time >= end); ) await sleep(200);`;
  await assertProgramFits("continuous backup", config, `${caughtUp}${WRITE}${caughtUp}`);
  const dir = tmpDir("restored");
  const count = "assert.equal(await db.count({}), BATCHES * PAIRS);";
  await assertProgramFits("restore", { ...config, "backup.restore-if-empty": true }, count, dir);
  const backUp = "assert.equal((await db.backup(target)).pairs, BATCHES * PAIRS);";
  await assertProgramFits("full backup", { "backup.continuous": "" }, backUp, dir);
  const anew = { "backup.continuous": tmpDir("backup") };
  await assertProgramFits("full backup beside a base", anew, backUp + caughtUp, dir);
});

onLinux("a continuous backup that is behind by large values", async () => {
  const [dir, config] = [tmpDir("behind"), { "backup.continuous": tmpDir("backup") }];
  const reach = (ms: number): string => `while (!((await db.backupStatus()).time >= ${ms})) await sleep(200);`;
  await runInline(`const db = await open(dir, { config }); ${reach(1)} await db.close();`, { dir, config });
  const beforeWritesMs = Date.now();
  const write = `const [db, value] = [await open(dir, { config }), Buffer.alloc(5_000_000, "large")];
    for (let i = 0; i < 70; i++) await db.put(String(i), value, { timeoutMs: 120_000 });
    await db.close();`;
  await runInline(write, { dir, config: { "backup.continuous": "" } });
  // The first scan meets all values, and the later ones only a part. A close would wait for those.
  const read = `const db = await open(dir, { config });
    ${reach(beforeWritesMs)}
    fs.writeSync(1, String(process.resourceUsage().maxRSS));
    process.exit();`;
  const printed = await runInline(read, { dir, config }, { env: containerEnv(LIMIT_BYTES, 1) });
  assertFits("backup that is behind", 1024 * Number(printed));
});

/** Returns code in which each writer runs `write` three times, with a `key` and a `value`. */
function writers(count: number, valueBytes: number, write: string): string {
  return `await Promise.all(Array.from({ length: ${count} }, async (_, writer) => {
    for (let i = 0; i < 3; i++) {
      const [key, value, options] = [[writer, i], crypto.randomBytes(${valueBytes}), { timeoutMs: 120_000 }];
      await ${write};
    }
  }));`;
}

for (const binding of ["rocksdb", "librocksdb"] as const) {
  (bindingPresent(binding) ? onLinux : test.skip)(`16 writers of large values, and readers: ${binding}`, async () => {
    const [dir, config] = [tmpDir("large"), { "engine.binding": binding }];
    await assertProgramFits("writers", config, writers(16, 5_000_000, "db.put(key, value, options)"), dir);
    const read = `for (const reverse of [false, true]) for await (const _ of db.scan({ reverse })) break;
      for await (const _ of db.watch({ initial: true })) break;
      assert.equal(await db.count({}), 48);`;
    await assertProgramFits("first pairs", config, read, dir);

    const file = join(tmpDir("export"), "pairs.bin");
    const report = `process.on("exit", () => console.error("peak", process.resourceUsage().maxRSS))`;
    const command = new Rutile(["ctl", "--data-dir", dir, "--engine-binding", binding, "export", file], {
      isServer: false,
      env: containerEnv(LIMIT_BYTES, 1),
      nodeFlags: ["--import", `data:text/javascript,${report}`],
    });
    assert.is((await command.exited).code, 0, command.stderr);
    assert.match(command.stdout, "48 pairs");
    assertFits("export", 1024 * Number(/peak (\d+)\s*$/.exec(command.stderr)?.[1]));
  });
}

for (const [what, count, valueBytes, write] of [
  ["transactions", 16, 5_000_000, "db.transaction((txn) => txn.put(key, value), options)"],
  [
    "pessimistic ones",
    16,
    5_000_000,
    "db.transaction((txn) => txn.put(key, value), { ...options, pessimistic: true })",
  ],
  ["swaps", 16, 5_000_000, "db.compareAndSwap(key, undefined, value, options)"],
  ["batches", 80, 1_000_000, "db.batchPut([{ key, value }], options)"],
] as const) {
  onLinux(`many writers of large values: ${what}`, () =>
    assertProgramFits(what, {}, writers(count, valueBytes, write)),
  );
}

onLinux("a program with a watch that reads and one that falls behind", async () => {
  const code = `const watches = [db.watch({}), db.watch({})];
    await Promise.all(watches.map((watch) => watch.ready));
    const read = async (watch) => {
      let count = 0;
      for await (const _ of watch) if (++count === BATCHES * PAIRS) break;
    };
    const reading = read(watches[0]);
    ${WRITE}
    await reading;
    await read(watches[1]);`;
  await assertProgramFits("watches", {}, code);
});

onLinux("a host that sends a new replica, and the store that takes it", async () => {
  const env = containerEnv(LIMIT_BYTES, 1);
  const members = [new Rutile(["start", "--data-dir", tmpDir("first"), ...ANY_PORTS], { env })];
  try {
    const { pd, status } = (await members[0]?.ready()) ?? {};
    const { backup, storage } = JSON.parse(await (await fetch(`http://${status}/config`)).text());
    assert.equal([storage["block-cache"].capacity, backup["num-threads"]], ["32MiB", 1]);
    const db = await open(`rutile://${pd}`);
    for (let batch = 0; batch < BATCHES; batch++) {
      const pairOf = (_: unknown, i: number) => ({
        key: `${batch}/${i}`,
        value: randomBytes(VALUE_BYTES),
      });
      await db.batchPut(Array.from({ length: PAIRS }, pairOf), { timeoutMs: 120_000 });
    }
    await db.close();
    const flags = ["--data-dir", tmpDir("second"), "--pd-endpoints", `${pd}`, ...ANY_STORE_PORTS];
    members.push(new Rutile(["store", ...flags], { env }));
    await eventually("a second replica of each Region", async () => {
      const answer = await fetch(`http://${pd}/pd/api/v1/regions`);
      const { regions } = (await answer.json()) as {
        regions: { peers: unknown[]; pending_peers?: unknown[] }[];
      };
      return regions.every(({ peers, pending_peers }) => peers.length === 2 && !pending_peers?.length);
    });
    for (const [i, { child }] of members.entries()) assertFits(`store ${i + 1}`, peakBytes(child.pid));
  } finally {
    await Promise.all(members.map((member) => member.kill()));
  }
});

test.run();
