/** The alert rules for Prometheus ask for metrics and labels that a running node has. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT } from "../../../support/interop.js";
import { ANY_PORTS, Rutile } from "../../../support/process/rutile.js";
import { tmpDir } from "../../../support/tmp.js";

const FILE = join(ROOT, "docs/deploy/alerts.yaml");

test("each rule names a metric that exists, and kinds that it has", async () => {
  const dir = tmpDir("alerts");
  const config = join(dir, "rutile.toml");
  writeFileSync(config, `backup.continuous = ${JSON.stringify(join(dir, "backup"))}`);
  const node = new Rutile(["start", "--memory", "--config", config, ...ANY_PORTS]);
  try {
    const metrics = await (await fetch(`http://${(await node.ready()).pd}/metrics`)).text();
    const rules = [...readFileSync(FILE, "utf8").matchAll(/expr: (.+)/g)];
    assert.ok(rules.length > 5);
    for (const [rule] of rules) {
      const named = [...rule.matchAll(/(\w+_\w+)(?:\{kind=~?"(.+?)")?/g)];
      assert.ok(named.length > 0, rule);
      for (const [, name, kinds] of named)
        for (const labels of kinds?.split("|").map((kind) => `\\{kind="${kind}"`) ?? ["[ {]"])
          assert.match(metrics, new RegExp(`^${name}${labels}`, "m"), rule);
    }
  } finally {
    await node.kill();
  }
});

test.run();
