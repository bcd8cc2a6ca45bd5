/** POST /config of a store: what it refuses, what outlasts a restart, and the commands of ctl. */

import { once } from "node:events";
import { mkdirSync, rmdirSync, writeFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { Agent, get } from "node:https";
import { join } from "node:path";
import type { TLSSocket } from "node:tls";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { loadProgramKeys } from "../../../../src/base/config/index.js";
import { NULL_LOGGER, NULL_METRICS } from "../../../../src/base/index.js";
import { openTls } from "../../../../src/node/tls.js";
import { httpNeed, needOf } from "../../../../src/rpc/access/needs.js";
import { onEverything } from "../../../../src/rpc/access/rules.js";
import { askHttp, type TlsFiles } from "../../../../src/rpc/tls/index.js";
import { listenStatus, type OnlineKey, type StatusSources } from "../../../../src/store/status/index.js";
import { clientTls, TestAuthority } from "../../../support/certificates.js";
import { runCtl } from "../../../support/client/ctl.js";
import { type LiveNode, withLiveNode } from "../../../support/store/live_node.js";
import { REAL_CLOCK } from "../../../support/time/clocks.js";
import { tmpDir } from "../../../support/tmp.js";

const SLOW = "slow-log-threshold";
const SPLIT = "coprocessor.region-split-size";
const MAX = "coprocessor.region-max-size";

/** Returns "value source" of a key. */
async function shown(node: LiveNode, key: string): Promise<string> {
  const found = (await node.get<OnlineKey[]>("/config/online")).find((each) => each.key === key);
  return `${found?.value} ${found?.source}`;
}

const slowMs = async (node: LiveNode) => (await node.get<{ threshold_ms: number }>("/slow")).threshold_ms;
const warnings = (node: LiveNode): string =>
  JSON.stringify(node.logs.lines.filter(({ fields, level }) => level === "warn" && fields.component === "config"));

test("a refusal names each wrong key and what to do, and nothing changes", () =>
  withLiveNode({}, async (node) => {
    const before = await node.get("/config");
    for (const [wrong, expected] of [
      [{ "server.addr": "127.0.0.1:1" }, /server.addr cannot change while the store runs; set it in the conf/],
      [{ "raftstore.prevote": true }, /raftstore.prevote is a setting of TiKV or PD that/],
      [{ "log.levle": "info" }, /unknown key "log.levle"; did you mean log.level/],
      [{ constructor: 1, log: { level: "info" } }, /unknown key "constructor".*unknown key "log"/],
      [{ "log.level": "constructor" }, /log.level: given "constructor", expected one of/],
      [{ "log.level": ["info"] }, /log.level: given a list or an object/],
      [{ "gc.poll-interval": 5 }, /gc.poll-interval: given 5, expected a duration/],
      [{ "coprocessor.batch-split-limit": 1.5 }, /expected a whole number from 1 to 1000/],
      [{ "coprocessor.batch-split-limit": 1e300 }, /expected a whole number from 1 to 1000/],
      [{ [MAX]: "1MiB" }, /region-split-size: given 256MiB, expected at most coprocessor.region-max-size/],
      [{ "storage.flow-control.hard-pending-compaction-bytes-limit": "1GiB" }, /must not be greater/],
    ] as const) {
      const answer = await node.post({ [SLOW]: "5s", ...wrong });
      assert.match(answer, /^500 nothing was changed: /);
      assert.match(answer, expected);
    }
    for (const body of ["", "{", "[]", "null"]) assert.match(await node.post(body), /^500 failed to decode/);
    assert.match(await node.post(" ".repeat(70_000)), /^413/);
    assert.match(await node.post({ [SLOW]: "5s" }, "?persist=no"), /^400 persist/);
    const headers = { origin: "http://other.localhost" };
    const init = { method: "POST", headers, body: JSON.stringify({ [SLOW]: "5s" }) };
    assert.is((await fetch(`http://${node.status}/config`, init)).status, 403);
    assert.equal(await node.get("/config"), before);
    assert.is(await slowMs(node), 1000);
  }));

test("values may be text, keys may have underscores, and defaults follow a change", () =>
  withLiveNode({ "coprocessor.region-max-keys": 5_000_000 }, async (node) => {
    await node.set({
      "coprocessor.batch_split_limit": "7",
      "pessimistic-txn.pipelined": "FALSE",
      [SPLIT]: 1 << 26,
    });
    const { coprocessor } = await node.get<{ coprocessor: object }>("/config");
    assert.equal(coprocessor, {
      "region-split-size": "64MiB",
      "region-max-size": "96MiB",
      "region-split-keys": 640_000,
      "region-max-keys": 5_000_000,
      "open-region-max-size": "0B",
      "batch-split-limit": 7,
    });
    assert.is(await shown(node, "pessimistic-txn.pipelined"), "false until restart");
    await node.set({ [SPLIT]: null });
    assert.is(await shown(node, MAX), "384MiB configured");
  }));

test("a change outlasts restarts, unless it is not to persist or the key is configured anew", async () => {
  const dir = tmpDir("online");
  const run = (keys: Record<string, string>, use: (node: LiveNode) => Promise<void>) => withLiveNode(keys, use, dir);
  await run({ [SLOW]: "2s" }, async (node) => {
    await Promise.all([node.set({ [SLOW]: "3s" }), node.set({ [SPLIT]: "300MiB" }), node.set({ "log.level": "warn" })]);
    assert.is(await node.post({ [SLOW]: "4s", [MAX]: "1GiB" }, "?persist=false"), "200");
    assert.is(await shown(node, SLOW), "4s until restart");
    const blocked = join(dir, "store", "online-config.json.new");
    mkdirSync(blocked);
    assert.match(await node.post({ [SLOW]: "5s" }), /^500 nothing was changed: it cannot be saved .*persist=false/);
    assert.is(await slowMs(node), 4000);
    rmdirSync(blocked);
    await node.set({ "log.level": null });
    assert.is(await node.post({ [SPLIT]: "1MiB" }, "?persist=false"), "200");
    assert.match(await node.post({ [MAX]: "2MiB" }), /^500 .*after a restart it would lack/);
  });
  await run({ [SLOW]: "2s" }, async (node) => {
    assert.is(await slowMs(node), 3000);
    const all = await Promise.all([SLOW, MAX, "log.level"].map((key) => shown(node, key)));
    assert.equal(all, ["3s changed", "450MiB configured", "info configured"]);
  });
  await run({ [SLOW]: "7s", [MAX]: "280MiB" }, async (node) => {
    assert.equal([await slowMs(node), await shown(node, SPLIT)], [7000, "256MiB configured"]);
    assert.match(warnings(node), /edited since.*expected at most coprocessor.region-max-size/);
  });
  await run({ [SLOW]: "2s" }, async (node) => assert.is(await slowMs(node), 2000, "what was dropped stays so"));
});

test("the stored form is read, and a damaged file keeps no store from starting", async () => {
  const stored = `{"${SLOW}": {"value": "250ms", "configured": null},
    "of.a.later-version": {"value": 1}, "log.level": 5}`;
  for (const [text, ms, warning] of [
    [stored, 250, /of.a.later-version.*log.level/],
    [stored.slice(0, 30), 1000, /saved config changes are not applied/],
  ] as const) {
    const dir = tmpDir("online");
    mkdirSync(join(dir, "store"));
    writeFileSync(join(dir, "store", "online-config.json"), text);
    const check = async (node: LiveNode): Promise<void> => {
      assert.is(await slowMs(node), ms);
      assert.match(warnings(node), warning);
    };
    await withLiveNode({}, check, dir);
  }
});

test("ctl config with --store: set, show, reset, and their mistakes", () =>
  withLiveNode({}, async (node) => {
    const ctl = (...args: string[]) => runCtl("--pd", node.pdAddress, "--timeout", "600", "config", ...args);
    const id = `${(await node.context()).peer?.storeId}`;
    assert.match((await ctl("set", "--store", "all", "--no-persist", `${SLOW}=9s`)).out, /^\d+ +true$/m);
    assert.is(await slowMs(node), 9000);
    assert.match((await ctl("show", "--store", id)).out, /slow-log-threshold +9s +until restart$/m);
    assert.is((await ctl("reset", "--store", id, SLOW)).code, 0);
    assert.is(await slowMs(node), 1000);
    for (const [args, code, error] of [
      [["--store", id, "server.addr=x:1"], 1, /store \d+: nothing was changed: server.addr cannot change/],
      [["--store", "999", `${SLOW}=1s`], 1, /no such store/],
      [[`${SLOW}=1s`], 2, /is a store setting: add --store all/],
      [["--no-persist", "log.level=info"], 2, /needs --store/],
    ] as const) {
      const ran = await ctl("set", ...args);
      assert.is(ran.code, code, ran.error);
      assert.match(ran.error, error);
    }
  }));

const CLOSED_PAGES = "/ /config /config/online /disk /key-load /leaderless /region /region/2 /slow /txn /new".split(
  " ",
);

/** Returns the status of a request on a connection that has resumed the TLS session of an earlier one. */
async function askResumed(port: number, path: string, files: TlsFiles): Promise<number | undefined> {
  const agent = new Agent(clientTls(files).certificates.current().texts);
  const ask = async (): Promise<{ status: number | undefined; isResumed: boolean }> => {
    const [response] = (await once(get({ agent, host: "127.0.0.1", port, path }), "response")) as [IncomingMessage];
    const isResumed = (response.socket as TLSSocket).isSessionReused();
    await once(response.resume(), "end");
    return { status: response.statusCode, isResumed };
  };
  await ask();
  const { isResumed, status } = await ask();
  assert.ok(isResumed);
  return status;
}

test("with TLS, only probes and metrics need no certificate, and under rules a change needs an admin's", async () => {
  const authority = new TestAuthority();
  const [server, app] = [authority.issue("server"), authority.issue("app")];
  const paths = {
    "security.ca-path": server.ca,
    "security.cert-path": server.cert,
    "security.key-path": server.key,
  };
  const rules = [{ name: "app", prefix: "", allow: "write" }];
  const foreign = { ...new TestAuthority().issue("server"), ca: server.ca };
  for (const [more, ofApp] of [
    [[], 200],
    [[{ flag: "rules", key: "security.access-rules", value: rules }], 403],
  ] as const) {
    const loaded = loadProgramKeys(paths, more);
    assert.ok(loaded.ok);
    const tls = openTls(loaded.value.values, NULL_LOGGER);
    const sources = {
      online: { change: async () => undefined },
      metrics: () => "",
      keyLoad: () => [],
    } as unknown as StatusSources;
    const deps = { sources, logger: NULL_LOGGER, clock: REAL_CLOCK, metrics: NULL_METRICS };
    const port = await listenStatus({ host: "127.0.0.1", port: 0 }, { ...deps, tls: tls?.probed, access: tls?.access });
    const ask = async (files: TlsFiles, method: string, path: string): Promise<number> => {
      const request = { method, ...(method === "POST" && { body: {} }) };
      return (await askHttp(`127.0.0.1:${port.port}`, path, request, clientTls(files))).status;
    };
    try {
      const stranger = { ca: server.ca };
      for (const path of ["/live", "/metrics?name[]=a"]) assert.is(await ask(stranger, "GET", path), 200, path);
      for (const path of CLOSED_PAGES) assert.is(await ask(stranger, "GET", path), 403, path);
      assert.match(await ask(foreign, "GET", "/key-load").then(String, String), /closed the connection|ECONNRESET/);
      assert.is(await ask(app, "GET", "/key-load"), 200);
      const resumed = [stranger, app].map((files) => askResumed(port.port, "/key-load", files));
      assert.equal(await Promise.all(resumed), [403, 200]);
      const posts = [stranger, app, server].map((files) => ask(files, "POST", "/config"));
      assert.equal(await Promise.all(posts), [403, ofApp, 200]);
    } finally {
      await port.close();
    }
  }
});

test("under access rules, changes and diagnostics are for admins", () => {
  const admin = onEverything("admin");
  for (const path of ["/config?persist=false", "/pd/api/v1/admin/log"]) assert.equal(httpNeed("POST", path), admin);
  for (const method of ["search_log", "server_info"])
    assert.equal(needOf("diagnosticspb.Diagnostics", method, {}), admin);
});

test.run();
