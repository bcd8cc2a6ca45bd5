/**
 * The command of docs/deploy/rutile.service, with the flags and the probes that its README gives three hosts.
 * @full
 * @timeout 600
 * @cluster
 */
import { relative } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { etcdPresent, Machines, sameLine } from "../../support/hosts/machines.js";
import { until } from "../../support/procedures/site.js";
import { MAIN } from "../../support/process/rutile.js";
import { ROOT, textOf } from "../../tidy/sources.js";

const withEtcd = etcdPresent() ? test : test.skip;

/** Returns what systemd would run on each host, in the words of `Machines`. */
function unitLines(): string[] {
  const command = (/^ExecStart=(.*)/m.exec(textOf("docs/deploy/rutile.service"))?.[1] ?? "")
    .replace(`/usr/bin/node /opt/rutile/${relative(ROOT, MAIN)}`, "rutile")
    .replace("/var/lib/rutile/", "");
  const files = textOf("docs/operate/deploy.md").matchAll(/^echo 'FLAGS=(.*)' > \/etc\/rutile\/host\.env$/gm);
  return [...files].map(([, flags = ""]) => command.replace("$FLAGS", flags));
}

function answers(address: string, path: string): Promise<boolean> {
  return until(`${address}${path}`, async () => (await fetch(`http://${address}${path}`)).ok);
}

withEtcd("the unit makes three hosts, which answer their probes and restart in turn", async () => {
  const lines = unitLines();
  assert.equal(lines, [sameLine(1), sameLine(2), sameLine(3)]);
  await Machines.during(async (machines) => {
    const [first = "", second = "", third = ""] = lines;
    const early = machines.of(second).launch(second);
    await answers(`${early.address}:2379`, "/live");
    await Promise.all([first, third].map((line) => machines.of(line).start(line)));
    await answers(`${early.address}:2379`, "/ready");
    for (const host of lines.map((line) => machines.of(line))) {
      await machines.tolerant();
      assert.equal(await host.process.stop(), { code: 0, signal: null });
      await answers(`${host.launch().address}:20180`, "/ready");
    }
    await machines.tolerant();
  });
});

test.run();
