/**
 * The command of docs/deploy/rutile.service, with the flags and the probes that the manual gives three hosts.
 * @full
 * @timeout 600
 * @cluster
 */
import { execFile } from "node:child_process";
import { relative } from "node:path";
import { promisify } from "node:util";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { sectionOf } from "../../support/docs/pages.js";
import { etcdPresent, Machines, passesProbe, sameLine } from "../../support/hosts/machines.js";
import { until } from "../../support/procedures/site.js";
import { MAIN } from "../../support/process/rutile.js";
import { hasProgram, requires } from "../../support/requires.js";
import { ROOT, textOf } from "../../tidy/sources.js";

const PAGE = "docs/operate/deploy.md";
const check = etcdPresent() && requires("curl", () => hasProgram("curl")) ? test : test.skip;

/** Returns what systemd would run on each host, in the words of `Machines`. */
function unitLines(): string[] {
  const command = (/^ExecStart=(.*)/m.exec(textOf("docs/deploy/rutile.service"))?.[1] ?? "")
    .replace(`/usr/bin/node /opt/rutile/${relative(ROOT, MAIN)}`, "rutile")
    .replace("/var/lib/rutile/", "");
  const [, flags = ""] = /^echo 'FLAGS=(.*)' > \/etc\/rutile\/host\.env$/m.exec(textOf(PAGE)) ?? [];
  const first = command.replace("$FLAGS", flags.replace("/etc/rutile/", ""));
  return [1, 2, 3].map((number) => first.replace("--host 10.0.0.1", `--host 10.0.0.${number}`));
}

function answers(address: string, path: string): Promise<boolean> {
  return until(`${address}${path}`, () => passesProbe(`https://${address}${path}`));
}

check("the unit makes three hosts, which answer their probes and restart in turn", async () => {
  const lines = unitLines();
  assert.equal(
    lines,
    [1, 2, 3].map((number) => `${sameLine(number)} --secret-file secret`),
  );
  const [, status = "", curl = ""] =
    /until (.*?);.*curl (.*?) \|\|/s.exec(sectionOf("docs/operate/cluster.md", "Rolling restart")) ?? [];
  await Machines.during(async (machines) => {
    await machines.shareSecret(1, 2, 3);
    const tolerant = () => machines.tolerant(status.replace("~/", ""));
    const [first = "", second = "", third = ""] = lines;
    const early = machines.of(second).launch(second);
    await answers(`${early.address}:2379`, "/live");
    await Promise.all([first, third].map((line) => machines.of(line).start(line)));
    await answers(`${early.address}:2379`, "/ready");
    for (const host of lines.map((line) => machines.of(line))) {
      await tolerant();
      assert.equal(await host.process.stop(), { code: 0, signal: null });
      await promisify(execFile)("curl", ["--noproxy", "*", ...curl.replace("$host", host.launch().address).split(" ")]);
    }
    await tolerant();
  });
});

test.run();
