/**
 * `rutile start` under a supervisor: signals to a group, a log that nobody reads, probes and scrapes.
 * @full
 */
import { execFileSync } from "node:child_process";
import {
  closeSync,
  constants,
  existsSync,
  mkdirSync,
  openSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { Socket } from "node:net";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { connect } from "../../../src/client/index.js";
import { lockDirectory } from "../../../src/engine/index.js";
import { eventually } from "../../support/eventually.js";
import { freePorts } from "../../support/free_ports.js";
import { scrape } from "../../support/metrics/page.js";
import { anyPortsWith, Rutile, type SpawnOptions } from "../../support/process/rutile.js";
import { tmpDir } from "../../support/tmp.js";

const CLEAN = { code: 0, signal: null };
const DROPPED = "rutile_log_lines_dropped_total";

const start = (flags: readonly string[], options?: SpawnOptions): Rutile =>
  new Rutile(["start", "--memory", ...anyPortsWith(...flags)], options);
const preload = (code: string): string[] => ["--import", `data:text/javascript,${encodeURIComponent(code)}`];
const statusOf = async (address: string | null, path: string): Promise<number> =>
  (await fetch(`http://${address}${path}`)).status;

test("signals that arrive together are one, also if the stop holds the event loop in between", async () => {
  // The echo is sent while the first signal is handled, and the turn then outlasts the time for echoes.
  const echo = `process.once("SIGINT", () => queueMicrotask(() => setImmediate(() => {
    process.kill(process.pid, "SIGINT");
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 1200);
  })))`;
  const rutile = start([], { nodeFlags: preload(echo) });
  await rutile.ready();
  for (const signal of ["SIGSTOP", "SIGTERM", "SIGINT", "SIGCONT"] as const) rutile.child.kill(signal);
  assert.equal(await rutile.exited, CLEAN, rutile.stderr);
});

test("a later signal ends a stop that hangs; the end of its input does not", async () => {
  const hang = `import { Server } from "node:net"; Server.prototype.close = () => {}`;
  const rutile = start(["--log-level", "info"], { nodeFlags: preload(hang) });
  await rutile.ready();
  rutile.child.kill("SIGTERM");
  await eventually("the stop", () => rutile.stderr.includes("[stopping]"));
  rutile.child.stdin?.end();
  await eventually("the exit", () => !rutile.child.kill("SIGINT"));
  assert.equal(await rutile.exited, { code: 130, signal: null });
  assert.match(rutile.stderr, /\["second signal, exiting at once"\] \[signal=SIGINT\]/);
});

/** Makes the store log long lines until it has dropped some. */
async function overflowLog(status: string): Promise<void> {
  const body = (level: string) => JSON.stringify({ "log.level": level });
  let count = 0;
  await eventually("dropped lines", async () => {
    await fetch(`http://${status}/config`, {
      method: "POST",
      body: body(count++ % 2 ? "info" : "debug"),
    });
    return (await scrape(status)).get(DROPPED) > 0;
  });
}

/** With it, each line of the log takes 100 kB. */
const LONG_LINES = preload(`const { from } = Buffer;
  Buffer.from = (it, ...rest) =>
    from(/^\\[20.*\\n$/.test(typeof it === "string" && it) ? " ".repeat(1e5) + it : it, ...rest)`);

for (const way of ["a socket", "a pipe", "a pipe as its file"]) {
  test(`a log on ${way} that nobody reads stops neither requests nor the stop`, async () => {
    const fifo = join(tmpDir("log"), "fifo");
    execFileSync("mkfifo", [fifo]);
    const fd = openSync(fifo, constants.O_RDWR | constants.O_NONBLOCK);
    const rutile = start(["--log-level", "info", ...(way.endsWith("file") ? ["--log-file", fifo] : [])], {
      nodeFlags: LONG_LINES,
      under: way === "a pipe" ? ["sh", "-c", `exec "$@" 2>"$0"`, fifo] : [],
    });
    const stderr = rutile.child.stderr?.pause();
    const { pd, status } = await rutile.ready();
    await overflowLog(status as string);
    const client = await connect(pd as string);
    await client.put("k", "v");
    assert.is(await client.text.get("k"), "v");
    await client.close();
    assert.is(await statusOf(pd, "/live"), 200);
    if (way === "a pipe") {
      let text = "";
      const reader = new Socket({ fd, writable: false }).on("data", (part) => {
        text += part;
      });
      await eventually("the count", () => /\["log lines were dropped"\] \[lines=[1-9]/.test(text));
      reader.destroy();
    }
    rutile.child.kill("SIGTERM");
    await eventually("the exit", () => rutile.child.exitCode !== null);
    stderr?.resume();
    assert.equal(await rutile.exited, CLEAN);
    if (way !== "a pipe") closeSync(fd);
  });
}

test("if SIGHUP cannot reopen the log file, lines go to the old one until it can", async () => {
  const log = join(tmpDir("log"), "rutile.log");
  const rutile = start(["--log-file", log]);
  const { status } = await rutile.ready();
  renameSync(log, `${log}.1`);
  mkdirSync(log);
  rutile.child.kill("SIGHUP");
  await eventually("the complaint", () => readFileSync(`${log}.1`, "utf8").includes("cannot open the log file"));
  rmSync(log, { recursive: true });
  let count = 0;
  await eventually("a new file", async () => {
    const body = JSON.stringify({ "log.level": count++ % 2 ? "info" : "debug" });
    await fetch(`http://${status}/config`, { method: "POST", body });
    return existsSync(log);
  });
  assert.equal(await rutile.stop(), CLEAN);
  assert.match(readFileSync(log, "utf8"), "[stopped]");
});

test("both ports are live and not ready while the start waits for a restore", async () => {
  const [dir, target, config] = [tmpDir("data"), tmpDir("backup"), join(tmpDir("config"), "toml")];
  writeFileSync(config, `backup.continuous = "${target}"\nbackup.restore-if-empty = true`);
  writeFileSync(join(target, "RUTILE_NEW"), "");
  const [pd = "", status = ""] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const lock = lockDirectory(dir, false);
  const ports = ["--pd-addr", pd, "--status-addr", status, "--addr", "127.0.0.1:0"];
  const rutile = new Rutile(["start", "--data-dir", dir, "--config", config, ...ports]);
  for (const address of [pd, status]) {
    assert.is(await eventually("an answer", () => statusOf(address, "/live").catch(() => false)), 200);
    const ready = await fetch(`http://${address}/ready`);
    assert.is(ready.status, 503);
    assert.match(await ready.text(), "restore");
  }
  const connecting = connect(pd, { connectTimeoutMs: 120_000 });
  lock.release();
  assert.is((await rutile.ready()).status, status);
  await (await connecting).close();
  assert.equal(await rutile.stop(), CLEAN);
});

test("a host exports each series on one port, and all on PD's if it has no other", async () => {
  const [two, one] = [start([]), start(["--status-addr", ""])];
  const [{ pd, status }, alone] = [await two.ready(), await one.ready()];
  const seriesAt = async (address: string | null): Promise<string[]> =>
    (await (await fetch(`http://${address}/metrics`)).text()).match(/^\w.*(?= )/gm) ?? [];
  const [ofPd, ofStore, all] = [await seriesAt(pd), await seriesAt(status), await seriesAt(alone.pd)];
  assert.equal(
    ofPd.filter((series) => ofStore.includes(series)),
    [],
  );
  for (const [series, port] of [
    ["rutile_host_may_fail", ofPd],
    ['tikv_engine_write_served{db="pd"}', ofPd],
    ['tikv_engine_write_served{db="kv"}', ofStore],
    ["process_resident_memory_bytes", ofStore],
  ] as const)
    assert.ok(port.includes(series) && all.includes(series), series);
  await Promise.all([two.stop(), one.stop()]);
});

test.run();
