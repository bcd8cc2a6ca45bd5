/**
 * GET /metrics/queues on PD's port, and the priority in the dashboard's list of jobs.
 * @full
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { open } from "../../../../src/open/index.js";
import type { JobsJson } from "../../../../src/pd/dashboard/web/types.js";
import { httpNeed } from "../../../../src/rpc/access/needs.js";
import { NO_DEADLINES, PATIENT } from "../../../support/client/cluster.js";
import { SMALL } from "../../../support/open/owner.js";
import { startRutile } from "../../../support/process/rutile_process.js";
import { HOUR_MS, upTo } from "../../queue/support.js";

test("it gives the jobs of each queue by state", async () => {
  const { ready, stop } = await startRutile({
    config: `[storage]\nreserve-space = "${SMALL["storage.reserve-space"]}"`,
  });
  const ask = (path: string): Promise<Response> => fetch(`http://${ready.pd}${path}`);
  const samples = async (query = ""): Promise<string[]> => {
    const response = await ask(`/metrics/queues${query}`);
    const text = await response.text();
    assert.match(`${response.status} ${response.headers.get("content-type")}`, /^200 text\/plain; version=0.0.4/, text);
    return text.split("\n").filter((line) => /^\w/.test(line));
  };
  const jobs = (label: string, ...counts: number[]): string[] =>
    ["waiting", "delayed", "active", "failed"].map(
      (state, i) => `rutile_queue_jobs{queue="${label}",state="${state}"} ${counts[i] ?? 0}`,
    );
  try {
    await using db = await open(`rutile://${ready.pd}`, { ...PATIENT, ...NO_DEADLINES });
    assert.equal(await samples(), ["rutile_queue_search_complete 1"]);
    await db.text.queue("mails").addMany(upTo(10_050).map(() => ({ value: "" })));
    await db.text.queue(["tenant", 7]).add("", { priority: 4, delayMs: HOUR_MS });
    await db.text.queue('a"\\\n').add("");
    assert.equal(await samples(), [
      ...jobs('a\\"\\\\\\n', 1),
      ...jobs("mails", 10_050),
      ...jobs('[\\"tenant\\",7]', 0, 1),
      "rutile_queue_search_complete 1",
    ]);
    assert.equal(await samples('?queue=empty&queue=["empty"]&queue=["tenant",7]'), [
      ...jobs("empty"),
      ...jobs('[\\"tenant\\",7]', 0, 1),
    ]);
    for (const query of [
      "queue=",
      upTo(51)
        .map((i) => `queue=q${i}`)
        .join("&"),
    ])
      assert.is((await ask(`/metrics/queues?${query}`)).status, 400);
    const listed = (await (await ask('/dashboard/api/jobs?queue=["tenant",7]&state=delayed')).json()) as JobsJson;
    assert.is(listed.jobs[0]?.priority, 4);
  } finally {
    await stop();
  }
});

test("it needs the right to read all keys, as the dashboard does", () => {
  assert.equal(httpNeed("GET", "/metrics/queues"), httpNeed("GET", "/dashboard/api/queues"));
  assert.is.not(httpNeed("GET", "/metrics/queues"), "nothing");
});

test.run();
