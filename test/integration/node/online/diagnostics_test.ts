/**
 * Diagnostics and the level of the log in real processes: `rutile start`, and a PD that does not lead.
 * @full
 */
import { appendFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { status } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { cpuCoresQuota } from "../../../../src/base/config/index.js";
import { diagnosticspb } from "../../../../src/format/pb/index.js";
import { DIAGNOSTICS_THREADS_MAX } from "../../../../src/node/diagnostics/service.js";
import { eventually } from "../../../support/eventually.js";
import { scrape } from "../../../support/metrics/page.js";
import { type ElectedPd, ElectedPds } from "../../../support/pd/elected.js";
import { collect, PdTestClient, startTestPd, statusOf } from "../../../support/pd/embedded.js";
import { type RutileProcess, startRutile } from "../../../support/process/rutile_process.js";
import { setUp } from "../../../support/set_up.js";
import { tmpDir } from "../../../support/tmp.js";

const SERVICE = "diagnosticspb.Diagnostics";
const { All, HardwareInfo } = diagnosticspb.ServerInfoType;
const logFile = join(tmpDir("diagnostics"), "rutile.log");
const options = {
  config: `log.file.filename = "${logFile}"\nlog.level = "warn"`,
  dataDir: tmpDir("data"),
};
const clients: PdTestClient[] = [];
let node: RutileProcess;

function clientOf(address: string): PdTestClient {
  const client = new PdTestClient(address, 0n);
  clients.push(client);
  return client;
}

/** Returns the messages that a search finds, or the status with which it fails. */
async function search(address: string, request: diagnosticspb.ISearchLogRequest): Promise<string[]> {
  const stream = clientOf(address).answers(SERVICE, "search_log", request);
  const { error, messages } = await collect<diagnosticspb.SearchLogResponse>(stream as never);
  if (error !== undefined) return [`${status[error.code]} ${error.details}`];
  return messages.flatMap((batch) => batch.messages.map(({ message }) => message));
}

async function post(address: string, path: string, body: unknown): Promise<number> {
  const answer = await fetch(`http://${address}${path}`, {
    method: "POST",
    body: JSON.stringify(body),
  });
  await answer.text();
  return answer.status;
}

async function levelAt(address: string, path: string): Promise<string> {
  return ((await (await fetch(`http://${address}${path}`)).json()) as { log: { level: string } }).log.level;
}

setUp(test, async () => {
  node = await startRutile(options);
});

test.after(async () => {
  for (const client of clients) client.close();
  await node.stop();
});

test("a store tells its load, hardware and settings, and its quota of cores", async () => {
  const client = clientOf(node.ready.store);
  const { items } = await client.callRaw(SERVICE, "server_info", { tp: All });
  const facts = new Map(
    items.flatMap(({ name, pairs, tp }) => pairs.map(({ key, value }) => [`${tp} ${name} ${key}`, value])),
  );
  const number = (name: string): number => Number(facts.get(name));
  assert.is(number("cpu cpu cpu-logical-cores"), cpuCoresQuota());
  assert.is((await scrape(node.ready.status)).get("tikv_server_cpu_cores_quota"), cpuCoresQuota());
  assert.ok(number("cpu cpu load1") >= 0 && number("memory memory capacity") > 0);
  assert.is(number("memory virtual used") + number("memory virtual free"), number("memory virtual total"));
  assert.ok(items.some(({ pairs, tp }) => tp === "disk" && pairs.some(({ key }) => key === "free")));
  for (const [name, value] of facts) assert.not.match(value, /^(NaN|Infinity|undefined)$/, name);
  if (process.platform === "linux") {
    assert.is(facts.get("system sysctl kernel.ostype"), "Linux");
    assert.ok(number("net lo rx-bytes/s") >= 0);
  }
  assert.match(await statusOf(client.callRaw(SERVICE, "server_info", { tp: 9 as never })), /^INVALID_ARGUMENT/);
});

test("in one process, PD and the store each have their level and find their own lines", async () => {
  const { pd, status: statusAddress, store } = node.ready;
  const levels = async () => [await levelAt(pd, "/pd/api/v1/config"), await levelAt(statusAddress, "/config")];
  assert.is(await post(statusAddress, "/config", { "log.level": "info" }), 200);
  assert.equal(await levels(), ["warn", "info"]);
  assert.is(await post(pd, "/pd/api/v1/config", { "log.level": "info", nothing: 1 }), 400);
  assert.is(await post(pd, "/pd/api/v1/config", { "log.level": "loud", "max-replicas": 1 }), 400);
  assert.is(await post(pd, "/pd/api/v1/admin/log", "loud"), 400);
  assert.is(await post(pd, "/pd/api/v1/admin/log", "error"), 200);
  assert.equal(await levels(), ["error", "info"]);
  assert.not.match(readFileSync(logFile, "utf8"), "log level is changed");
  assert.is(await post(pd, "/pd/api/v1/config", { "log.level": "info" }), 200);
  const patterns = [".*is changed.*"];
  assert.equal(await search(pd, { patterns }), ['[pd] ["log level is changed"] [log_level=info]']);
  assert.match((await search(store, { patterns })).join("|"), /^\[config\] \["config is changed"\][^|]*$/);
  assert.match((await search(store, { patterns: ["("] })).join(), /^INVALID_ARGUMENT illegal regular/);
});

test("searches that nobody reads are bounded, end with their calls, and do not hold up a stop", async () => {
  appendFileSync(logFile, `[2026/01/01 00:00:00.000 +00:00] [INFO] ${"x".repeat(1000)}\n`.repeat(30_000));
  const unread = await Promise.all(
    Array.from({ length: DIAGNOSTICS_THREADS_MAX }, async () => {
      const stream = clientOf(node.ready.store)
        .answers(SERVICE, "search_log", {})
        .on("error", () => {});
      await new Promise((resolve) => stream.once("metadata", resolve));
      return stream;
    }),
  );
  const client = clientOf(node.ready.store);
  const ask = () => statusOf(client.callRaw(SERVICE, "server_info", { tp: HardwareInfo }));
  assert.match(await ask(), /^RESOURCE_EXHAUSTED/);
  for (const stream of unread) stream.cancel();
  await eventually("a thread is free", async () => (await ask()) === "OK");
  const last = client.answers(SERVICE, "search_log", { patterns: ["(x{1,900}y?){1}z"] }).on("error", () => {});
  assert.is(await ask(), "OK");
  assert.is(await node.stop(), 0, node.output());
  last.cancel();
});

test("the store's level outlasts the restart, and PD's does not", async () => {
  node = await startRutile(options);
  assert.is(await levelAt(node.ready.pd, "/pd/api/v1/config"), "warn");
  assert.is(await post(node.ready.status, "/config", { "slow-log-threshold": "2s" }), 200);
  assert.match(readFileSync(logFile, "utf8").slice(-2000), /config is changed.*slow-log-threshold/);
});

test("a PD that does not lead answers for itself, and says so if it logs to stderr", async () => {
  const etcd = await startTestPd();
  const pds = await ElectedPds.start([etcd.pd.address], 2);
  try {
    const leader = await pds.leader();
    const follower = pds.members.find((member) => member !== leader) as ElectedPd;
    assert.is(await post(follower.address, "/pd/api/v1/admin/log", "debug"), 200);
    await eventually("its own line", () => follower.process.stderr.includes("log level is changed"));
    assert.not.match(leader.process.stderr, "log level is changed");
    const { items } = await clientOf(follower.address).callRaw(SERVICE, "server_info", {
      tp: HardwareInfo,
    });
    assert.ok(items.some(({ tp }) => tp === "cpu"));
    assert.match((await search(follower.address, {})).join(), /^FAILED_PRECONDITION .*log.file.filename/);
  } finally {
    await pds.stop();
    await etcd.stop();
  }
});

test.run();
