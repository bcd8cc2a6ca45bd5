/** The alert rules for Prometheus ask for metrics and labels that a running node has. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { setImmediate, setTimeout as sleep } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { PromMetrics } from "../../../../src/node/metrics/registry.js";
import { eventually } from "../../../support/eventually.js";
import { ROOT } from "../../../support/interop.js";
import { MetricsPage } from "../../../support/metrics/page.js";
import { ANY_PORTS, Rutile } from "../../../support/process/rutile.js";
import { tmpDir } from "../../../support/tmp.js";

const FILE = join(ROOT, "docs/deploy/alerts.yaml");

test("each rule names a metric that exists, and kinds that it has", async () => {
  const dir = tmpDir("alerts");
  const config = join(dir, "rutile.toml");
  writeFileSync(config, `backup.continuous = ${JSON.stringify(join(dir, "backup"))}`);
  const node = new Rutile(["start", "--memory", "--config", config, ...ANY_PORTS]);
  try {
    const { pd, status } = await node.ready();
    const pages = [pd, status].map(async (at) => (await fetch(`http://${at}/metrics`)).text());
    const metrics = (await Promise.all(pages)).join("");
    const rules = [...readFileSync(FILE, "utf8").matchAll(/expr: (.+)/g)];
    assert.ok(rules.length > 5);
    for (const [rule] of rules) {
      const named = [...rule.matchAll(/\b(\w+_\w+)(?![\w(])(?:\{kind=~?"(.+?)")?/g)];
      assert.ok(named.length > 0, rule);
      for (const [, name, kinds] of named)
        for (const labels of kinds?.split("|").map((kind) => `\\{kind="${kind}"`) ?? ["[ {]"])
          assert.match(metrics, new RegExp(`^${name}${labels}`, "m"), rule);
    }
  } finally {
    await node.kill();
  }
});

test("the rule for overload holds for a loop that is saturated with short turns, and not for an idle one", async () => {
  const rule = /RutileStoreOverloaded\n.*?(nodejs_\w+).* > ([\d.]+)/.exec(readFileSync(FILE, "utf8"));
  const [, name = "", threshold] = rule ?? [];
  const metrics = new PromMetrics();
  metrics.addProcessMetrics();
  const holds = async () => new MetricsPage(await metrics.scrape()).get(name) > Number(threshold);
  for (let turn = 0; turn < 100; turn++) {
    for (const endMs = performance.now() + 3; performance.now() < endMs;);
    await setImmediate();
  }
  assert.ok(await holds());
  await eventually("an idle loop", async () => !(await sleep(200).then(holds)));
});

test.run();
