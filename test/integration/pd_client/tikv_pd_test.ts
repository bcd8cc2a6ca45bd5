/** What stores and `rutile ctl` do in place of the services that TiKV's PD lacks. No store runs here. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { BUILD_ID, LOGICAL_BITS } from "../../../src/base/index.js";
import { fromBigInt } from "../../../src/format/pb/index.js";
import type { PdReply } from "../../../src/format/region/index.js";
import { PdClient } from "../../../src/pd_client/index.js";
import { runCtl } from "../../support/client/ctl.js";
import { TikvPd } from "../../support/net/tikv_pd.js";
import { startTestPd, type TestPd, testRegion, testStore } from "../../support/pd/embedded.js";
import { PATIENT_MS } from "../../support/pd/retrying.js";

const TS = (1_700_000_000_000n << LOGICAL_BITS) + 1n;

interface Site {
  readonly behind: TestPd;
  readonly proxy: TikvPd;
  /** That of store 1. */
  readonly client: PdClient;
  register(id: number, gitHash: string): Promise<unknown>;
}

async function withSite(work: (site: Site) => Promise<void>): Promise<void> {
  const behind = await startTestPd();
  const proxy = await TikvPd.before(behind.pd.address);
  const limits = { requestTimeoutMs: PATIENT_MS, memberTimeoutMs: PATIENT_MS };
  const client = new PdClient({ endpoints: [proxy.address], ...limits });
  const store = (id: number, gitHash: string) => testStore(id, `127.0.0.1:${id}`, { gitHash });
  const register = (id: number, gitHash: string) => behind.client.call("PutStore", { store: store(id, gitHash) });
  try {
    await behind.client.call("Bootstrap", { store: store(1, BUILD_ID), region: testRegion(1, 100, 101) });
    await work({ behind, client, proxy, register });
  } finally {
    client.close();
    await proxy.close();
    await behind.stop();
  }
}

const outcome = (reply: PdReply<unknown>): string => (reply.ok ? "ok" : `${reply.error.kind}: ${reply.error.message}`);

test("TiKV's PD keeps no terms for feeds, and that does not keep a store from registering", () =>
  withSite(async ({ client }) => {
    assert.equal(await client.agreeOnFeeds({ wantsRawHistory: true }), { ok: true, value: undefined });
    const about = { statusAddress: "", version: "8.5.0", startTimestamp: 1, deployPath: "", labels: [] };
    assert.is(outcome(await client.putStore({ id: 2, address: "127.0.0.1:2", gitHash: BUILD_ID, ...about })), "ok");
  }));

test("barriers are the safe points of services, with exact timestamps", () =>
  withSite(async ({ behind, proxy }) => {
    const gc = (...args: string[]) => runCtl("--pd", proxy.address, "--timeout", "60", "gc", ...args);
    assert.is((await gc("barrier-set", "12345678901234567", `${TS + 2n}`, "--ttl", "600")).error, "");
    assert.is((await gc("barrier-set", "forever", `${TS + 4n}`)).error, "");
    await behind.client.call("AdvanceTxnSafePoint", { target: fromBigInt(TS) });
    await behind.client.call("AdvanceGCSafePoint", { target: fromBigInt(TS - 2n) });
    const { out } = await gc("state");
    assert.match(out, new RegExp(`gc_safe_point +${TS - 2n} .*\\ntxn_safe_point +${TS} `));
    assert.match(out, new RegExp(`barrier 12345678901234567 +${TS + 2n} +\\S+ +[56]\\d\\d$`, "m"));
    assert.match(out, new RegExp(`barrier forever +${TS + 4n} +\\S+ +-$`, "m"));
    assert.match((await gc("barrier-delete", "forever")).out, `${TS + 4n}`);
    assert.is((await gc("barrier-delete", "forever")).error, "error: PD has no barrier forever");
    for (const ts of [5n, TS - 1n]) assert.match((await gc("barrier-set", "late", `${ts}`)).error, "comes too late");
    assert.match((await gc("barrier-set", "gc_worker", `${TS + 9n}`)).error, "is reserved");
  }));

test("a command that needs Rutile's PD says so, and changes nothing", () =>
  withSite(async ({ proxy, register }) => {
    await register(2, BUILD_ID);
    const commands = [
      ...["status", "host remove 127.0.0.1:2", "host recover", "store delete 2 --shrink", "config end-temporary"],
      ...["unsafe remove-failed-stores 2", "unsafe remove-failed-stores 2 --yes", "gc leader", "gc leader builtin"],
      ...["operator list", "operator history", "operator why", "operator show 100"],
    ];
    for (const command of commands) {
      const { code, error } = await runCtl("--pd", proxy.address, "--timeout", "60", ...command.split(" "));
      assert.match(`${code} ${error}`, /^1 error: .* needs .*Rutile's PD/, `${command}: ${error}`);
    }
    assert.equal(proxy.changes, []);
  }));

test("Rutile's PD is recognized before it has a store", async () => {
  const own = await startTestPd();
  const { error } = await runCtl("--pd", own.pd.address, "--timeout", "60", "host", "remove", "127.0.0.1:9");
  await own.stop();
  assert.match(error, "the cluster has no host 127.0.0.1:9");
});

test.run();
