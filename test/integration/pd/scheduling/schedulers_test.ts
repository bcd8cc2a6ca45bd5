/** Schedulers over HTTP, by the paths and bodies that pd-ctl sends, and over a restart of PD. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { startTestPd, type TestPd } from "../../../support/pd/embedded.js";
import { type AnyJson, ask, mustAsk } from "../../../support/pd/http.js";
import { startStores } from "../../../support/pd/leader.js";
import { tmpDirInMemory } from "../../../support/tmp.js";

const EVICT = "evict-leader-scheduler";
const WHOLE = [{ "start-key": "", "end-key": "" }];

async function withPd(dataDir: string, body: (pd: TestPd) => Promise<void>): Promise<void> {
  const pd = await startTestPd({ options: { dataDir } });
  try {
    await body(pd);
  } finally {
    await pd.stop();
  }
}

const names = (pd: TestPd, query = ""): Promise<AnyJson> => mustAsk(pd, "GET", `v1/schedulers${query}`);

test("add, show, config, remove; what was set is there after a restart", async () => {
  const dataDir = tmpDirInMemory("pd");
  await withPd(dataDir, async (pd) => {
    await startStores(pd, 3);
    await mustAsk(pd, "POST", "v1/schedulers", { name: EVICT, store_id: 1 });
    await mustAsk(pd, "POST", "v1/schedulers", { name: EVICT, store_id: 2 });
    await mustAsk(pd, "POST", `v1/scheduler-config/${EVICT}/config`, { store_id: 3, batch: 5 });
    await mustAsk(pd, "DELETE", `v1/scheduler-config/${EVICT}/delete/2`);
    await mustAsk(pd, "POST", "v1/schedulers", { name: "shuffle-region-scheduler" });
    await mustAsk(pd, "POST", "v1/scheduler-config/shuffle-region-scheduler/roles", ["learner"]);
    await mustAsk(pd, "DELETE", "v1/schedulers/balance-region-scheduler");
    await mustAsk(pd, "POST", "v1/scheduler-config/balance-leader-scheduler/config", { batch: 9 });
  });
  await withPd(dataDir, async (pd) => {
    const shown = (await names(pd)) as unknown as string[];
    assert.ok([EVICT, "shuffle-region-scheduler"].every((name) => shown.includes(name)));
    assert.not.ok(shown.includes("balance-region-scheduler"), shown.join());
    const config = (name: string) => mustAsk(pd, "GET", `v1/scheduler-config/${name}/list`);
    const ranges = { "1": WHOLE, "3": WHOLE };
    assert.equal(await config(EVICT), { "store-id-ranges": ranges, batch: 5 });
    assert.equal(await config("shuffle-region-scheduler"), ["learner"]);
    assert.equal(await config("balance-leader-scheduler"), { ranges: WHOLE, batch: 9 });
    const last = await mustAsk(pd, "DELETE", `v1/schedulers/${EVICT}-1`);
    assert.is(last, "The scheduler is removed.");
    const deleted = await mustAsk(pd, "DELETE", `v1/scheduler-config/${EVICT}/delete/3`);
    assert.is(deleted, "The last store has been deleted");
    await mustAsk(pd, "POST", "v1/schedulers", { name: "balance-region-scheduler" });
  });
  await withPd(dataDir, async (pd) => {
    const shown = (await names(pd)) as unknown as string[];
    assert.not.ok(shown.includes(EVICT));
    assert.ok(shown.includes("balance-region-scheduler"));
  });
});

test("pause, resume, describe", () =>
  withPd(tmpDirInMemory("pd"), async (pd) => {
    await startStores(pd, 3);
    const name = "balance-leader-scheduler";
    const describe = async () =>
      (await mustAsk(pd, "GET", `v1/schedulers/diagnostic/${name}`)).status as unknown as string;
    await mustAsk(pd, "POST", `v1/schedulers/${name}`, { delay: 60 });
    assert.equal(await names(pd, "?status=paused"), [name]);
    const [period] = (await names(pd, "?status=paused&timestamp=")) as unknown as {
      paused_at: string;
      resume_at: string;
    }[];
    const seconds = Date.parse(period?.resume_at ?? "") - Date.parse(period?.paused_at ?? "");
    assert.is(Math.round(seconds / 1000), 60);
    assert.is(await describe(), "paused");
    await mustAsk(pd, "POST", `v1/schedulers/${name}`, { delay: 0 });
    assert.match(await describe(), /^(pending|normal|scheduling)$/);
    await mustAsk(pd, "DELETE", `v1/schedulers/${name}`);
    assert.is(await describe(), "disabled");
  }));

test("requests that make no sense are refused with a reason", () =>
  withPd(tmpDirInMemory("pd"), async (pd) => {
    await startStores(pd, 3);
    const config = `v1/scheduler-config/${EVICT}`;
    const cases: readonly [string, string, unknown, number, RegExp][] = [
      ["POST", "v1/schedulers", {}, 400, /missing scheduler name/],
      ["POST", "v1/schedulers", { name: "x" }, 400, /unknown scheduler x/],
      ["POST", "v1/schedulers", { name: EVICT }, 400, /missing store id/],
      ["POST", "v1/schedulers", { name: EVICT, store_id: 9 }, 404, /store 9 not found/],
      ["POST", "v1/schedulers", { name: EVICT, store_id: "a" }, 400, /invalid syntax/],
      ["DELETE", "v1/schedulers/x", undefined, 404, /scheduler not found/],
      ["GET", `${config}/list`, undefined, 404, /does not run/],
      ["POST", `${config}/config`, { store_id: 1 }, 404, /scheduler not found/],
      ["DELETE", `${config}/delete/1`, undefined, 404, /scheduler not found/],
      ["DELETE", `${config}/delete/a`, undefined, 400, /invalid syntax/],
      ["GET", "v1/schedulers/diagnostic/x", undefined, 404, /unknown scheduler/],
    ];
    for (const [method, path, body, status, text] of cases) {
      const reply = await ask(pd, method, path, body);
      assert.is(reply.status, status, `${method} ${path}: ${JSON.stringify(reply.json)}`);
      assert.match(String(reply.json), text);
    }
  }));

test.run();
