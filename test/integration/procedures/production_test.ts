/**
 * "Go to production": a shell runs the page's blocks, with temporary folders for the hosts and a stand-in for S3.
 * The installation and the changes of owner need root and are left out. The test takes the part of systemd.
 * @full
 * @timeout 900
 * @cluster
 */
import { cpSync, mkdirSync, readFileSync, symlinkSync } from "node:fs";
import { get } from "node:https";
import { join, relative } from "node:path";
import { text as textOfStream } from "node:stream/consumers";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { open } from "../../../src/open/index.js";
import { withBucket } from "../../support/backup/s3_bucket.js";
import { sectionOf } from "../../support/docs/pages.js";
import { etcdPresent, type Machine, Machines } from "../../support/hosts/machines.js";
import { PATIENCE } from "../../support/procedures/load.js";
import { until } from "../../support/procedures/site.js";
import { MAIN } from "../../support/process/rutile.js";
import { Subprocess } from "../../support/process/subprocess.js";
import { hasProgram, requires } from "../../support/requires.js";
import { ROOT, textOf } from "../../tidy/sources.js";

const PAGE = "docs/operate/production.md";
const ENABLE = "systemctl enable --now rutile\n";
const check = etcdPresent() && requires("openssl", () => hasProgram("openssl")) ? test : test.skip;

const stepOf = (heading: string): string[] =>
  [...sectionOf(PAGE, heading).matchAll(/^```\w+\n(.*?)^```$/gms)].map(([, block]) => block as string);

/** Returns a text of the manual with the paths of a host, relative to its folder. */
const withinHost = (text: string): string => text.replace(/(?<=[ "])\/(etc|var|srv)\//g, "$1/");

class Operator {
  private readonly env: NodeJS.ProcessEnv;

  constructor(
    private readonly machines: Machines,
    endpoint: string,
  ) {
    const bin = join(machines.dir, "bin");
    mkdirSync(bin);
    symlinkSync(MAIN, join(bin, "rutile"));
    symlinkSync(process.execPath, join(bin, "node"));
    const aws = { AWS_REGION: "here", AWS_ACCESS_KEY_ID: "a", AWS_SECRET_ACCESS_KEY: "b", AWS_ENDPOINT_URL: endpoint };
    this.env = { ...process.env, ...aws, PATH: `${bin}:${process.env.PATH}` };
  }

  /** Runs a block in the folder of `host`, and returns its output. */
  async run(block: string, host: Machine): Promise<string> {
    const script = withinHost(this.machines.local(block))
      .replaceAll("s3://backups/", "s3://bucket/")
      .replace("sleep 5", "sleep 0.5")
      .replace(/^chown .*\n| -o rutile/gm, "");
    assert.not.match(script, /[ "]\/|systemctl/, "nothing reaches beyond the temporary folders");
    const env = { ...this.env, HOST: host.address };
    const shell = new Subprocess(["sh", "-ec", script], { cwd: host.dir, env, stdio: ["ignore", "pipe", "pipe"] });
    assert.is(await shell.ended, 0, `${script}${shell.stderr}`);
    return shell.stdout;
  }
}

/** Starts the unit's command with the host's environment file. */
function startUnit(host: Machine): Promise<Machine> {
  const unit = textOf("docs/deploy/rutile.service");
  const file = withinHost(` ${/^EnvironmentFile=(.*)/m.exec(unit)?.[1]}`).trim();
  const variables = readFileSync(join(host.dir, file), "utf8").matchAll(/^(\w+)=(.*)/gm);
  host.env = { ...Object.fromEntries([...variables].map(([, name, value]) => [name, value])), RUTILE_INSECURE: "0" };
  const command = `${/^ExecStart=(.*)/m.exec(unit)?.[1]}`.replace(/^\S+ \S+/, "rutile");
  return host.start(withinHost(command).replace("$FLAGS", `${host.env.FLAGS}`));
}

/** As Prometheus does: it checks the server's certificate, and has none of its own. */
function scrape(target: string, ca: Buffer): Promise<string> {
  return new Promise((resolve, reject) => {
    get(`https://${target}/metrics`, { ca }, (answer) => resolve(textOfStream(answer))).on("error", reject);
  });
}

test("the installation puts the command and the unit where the later steps need them", () => {
  const [block = ""] = stepOf("1. Install");
  const main = `/opt/rutile/${relative(ROOT, MAIN)}`;
  assert.match(block, `ln -s ${main} /usr/local/bin/rutile`);
  assert.match(textOf(`${/^cp (\S+) \/etc\/systemd/m.exec(block)?.[1]}`), `ExecStart=/usr/bin/node ${main} start`);
});

async function goToProduction(machines: Machines, operator: Operator): Promise<void> {
  const [first, second, third, desk] = [1, 2, 3, 9].map((n) => machines.at(n)) as [Machine, Machine, Machine, Machine];
  const hosts = [first, second, third];
  const embedded = await open(join(first.dir, "srv/shop/data"), PATIENCE);
  await embedded.text.put(["user", 1], "from the directory").finally(() => embedded.close());

  await operator.run(stepOf("2. Create the keys and the configuration").join(""), desk);
  for (const { dir } of hosts) {
    cpSync(desk.dir, dir, { recursive: true });
    for (const folder of ["etc/rutile", "var/lib/rutile"]) mkdirSync(join(dir, folder), { recursive: true });
  }
  await operator.run(stepOf("3. Move the data").join(""), first);

  const [start = "", awaitHosts = ""] = stepOf("4. Start the hosts");
  assert.ok(start.endsWith(ENABLE));
  for (const host of hosts) await operator.run(start.replace(ENABLE, ""), host);
  await Promise.all(hosts.toReversed().map(startUnit));
  const stranger = machines.run("rutile ctl --pd 10.0.0.1 --timeout 3 stores");
  await operator.run(awaitHosts, desk);
  assert.match((await stranger).out, /secret/);

  const url = machines.local(`${/open\(`(.*)`\)/.exec(stepOf("5. Connect the program").join(""))?.[1]}`);
  const secret = readFileSync(join(desk.dir, "secret"), "utf8").trim();
  await using db = await open(url.replace(/\$\{.*\}/, secret), PATIENCE);
  assert.is(await db.text.get(["user", 1]), "from the directory");
  await db.text.put(["user", 2], "from the cluster");
  const written = await db.timestamp();

  const [awaitBackup = "", restore = ""] = stepOf("6. Try a restore");
  await operator.run(awaitBackup, desk);
  await until("the last write is backed up", async () => ((await db.backupStatus()).timestamp ?? 0n) >= written);
  assert.match(await operator.run(restore, desk), /from the directory.*from the cluster/s);

  const [cert = "", prometheus = ""] = stepOf("7. Set up alerts");
  await operator.run(cert, desk);
  const ca = readFileSync(join(desk.dir, "certs", `${/ca_file: (\S+)/.exec(prometheus)?.[1]}`));
  const targets: string[] = JSON.parse(machines.local(`${/targets: (.*)/.exec(prometheus)?.[1]}`));
  const metrics = async (of: readonly string[]) => (await Promise.all(of.map((it) => scrape(it, ca)))).join("");
  const alerts = textOf(`docs/deploy/${/rule_files: \[(.*)\]/.exec(prometheus)?.[1]}`);
  await until("a host may fail", async () => /^rutile_host_may_fail 1/m.test(await metrics(targets)));
  const all = await metrics(targets);
  for (const [name] of alerts.matchAll(/\b(rutile|pd|nodejs)_\w+/g)) assert.match(all, new RegExp(`^${name}[ {]`, "m"));

  assert.match(alerts, /RutileNoHostMayFail\s+expr: max\(rutile_host_may_fail\) == 0\s+for: 5m/);
  assert.is((await first.process.stop()).code, 0);
  await db.text.put(["user", 3], "without the first host");
  const living = targets.filter((target) => !target.startsWith(`${first.address}:`));
  await until("the alert's condition", async () => /^rutile_host_may_fail 0/m.test(await metrics(living)));
  await startUnit(first);
  await operator.run(awaitHosts, desk);
}

check("a directory becomes three secured hosts with a backup that restores, and with alerts", () =>
  withBucket(async (bucket, { location }) => {
    await Machines.during((machines) => goToProduction(machines, new Operator(machines, location.endpoint)));
    assert.not.match(Buffer.concat([...bucket.objects.values()]).toString("latin1"), "from the", "it is encrypted");
  }),
);

test.run();
