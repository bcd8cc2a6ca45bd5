/**
 * The life of a cluster by the manual's own lines, with a secret and rules: from the directory of an older
 * version to three hosts, through their losses, to five and back. An application, client-go and TiDB work
 * on it all the time.
 * @full
 * @timeout 1800
 * @cluster
 */
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import * as assert from "uvu/assert";
import { methodInfo } from "../../../src/format/pb/index.js";
import { open } from "../../../src/open/index.js";
import { callUnary, openChannel } from "../../../src/pd_client/index.js";
import { askHttp } from "../../../src/rpc/tls/index.js";
import { clientTls } from "../../support/certificates.js";
import { sectionOf } from "../../support/docs/pages.js";
import { eventually } from "../../support/eventually.js";
import { GoHistory } from "../../support/go_history.js";
import { Application } from "../../support/hosts/application.js";
import { etcdPresent, type Machine } from "../../support/hosts/machines.js";
import { Story } from "../../support/hosts/story.js";
import { buildGo } from "../../support/interop.js";
import { LIMIT_MS } from "../../support/procedures/host.js";
import { LAST_RELEASE, programOf } from "../../support/procedures/old_builds.js";
import { seedOf } from "../../support/seeds.js";
import { OrderLoad } from "../../support/tidb/order_load.js";
import { Tidb, tidbPresent } from "../../support/tidb/server.js";

const SET_UP = sectionOf("docs/operate/cluster.md", "Three hosts");
const RECOVERY = sectionOf("docs/operate/recovery.md", "Two hosts are lost");
const RULES = `security.access-rules = [
  { name = "app", prefix = "app/", allow = "write" },
  { name = "tidb", prefix = "", allow = "admin" },
]`;
const linesOf = (section: string, pattern: RegExp): string[] =>
  section.split("\n").filter((line) => line.startsWith("rutile ") && pattern.test(line));
const lineOf = (section: string, pattern: RegExp): string => linesOf(section, pattern)[0] as string;

const STARTS = linesOf(SET_UP, /^rutile start/).map((line) => `${line} --config rutile.toml`);
const STATUS = lineOf(SET_UP, / status$/);
const REMOVE = lineOf(SET_UP, /host remove/);
const URL = /open\("(rutile:.*?)"\)/.exec(SET_UP)?.[1] as string;
const SEED = seedOf(Date.now() % 1e6);
const THINK_MS = 200;

const old = etcdPresent() && tidbPresent() ? await programOf(LAST_RELEASE) : undefined;
const story = new Story("hosts", old !== undefined);
const { machines } = story;
const [first, second, third] = STARTS.map((line) => machines.of(line)) as [Machine, Machine, Machine];
const history = new GoHistory("V1");
let secret = "";
let application: Application | undefined;
let tidb: Tidb | undefined;
let orders: OrderLoad | undefined;

const filesOf = (name: string) => {
  const [ca = "", cert = "", key = ""] = ["ca", name, `${name}-key`].map((it) =>
    join(machines.dir, "certs", `${it}.pem`),
  );
  return { ca, cert, key };
};

async function allGoOn(): Promise<void> {
  const [operations, committed] = [history.acknowledged, orders?.committed ?? 0];
  await application?.goesOn();
  await eventually("client-go goes on", () => history.acknowledged > operations);
  await eventually("TiDB goes on", () => (orders?.committed ?? 0) > committed + 1);
}

async function isWhole(): Promise<void> {
  await machines.tolerant(STATUS);
  await allGoOn();
}

/** As in the other files of this folder: `names` are the headings that the steps carry out. */
function procedure(names: readonly string[], steps: () => Promise<void>): void {
  story.step(names.join("; "), steps);
}

story.atEnd(async () => {
  history.close();
  await Promise.all([application?.close(), tidb?.kill()]);
});

procedure(["Three hosts"], async () => {
  const entry = pathToFileURL(join(old?.main ?? "", "../../open/index.js"));
  const program = `import { open } from "${entry}";
    const db = await open("data");
    await db.put("app/old", "kept");
    await db.close();`;
  execFileSync(process.execPath, ["--input-type=module", "--eval", program], { cwd: first.dir });
  secret = await machines.shareSecret(1, 2, 3, 4, 5);
  await machines.must("rutile cert --secret-file secret --client app --client tidb");
  for (const { dir } of [1, 2, 3, 4, 5].map((n) => machines.at(n))) writeFileSync(join(dir, "rutile.toml"), RULES);

  await first.start(STARTS[0]);
  application = await Application.start(machines.local(URL.replace("SECRET@", "")), { tls: filesOf("app") });
  const { ca, cert, key } = filesOf("tidb");
  const endpoints = [first, second, third].map(({ address }) => `${address}:2379`);
  const config = `security = { cluster-ssl-ca = "${ca}", cluster-ssl-cert = "${cert}", cluster-ssl-key = "${key}" }`;
  tidb = await Tidb.start({ pd: endpoints.join(), config, logLevel: "info" });
  orders = new OrderLoad(tidb, SEED, THINK_MS);
  await orders.start();
  history.start(await buildGo("current", "history"), endpoints, SEED, { cacert: ca, cert, key });
  await allGoOn();
  assert.is((await machines.run(STATUS)).code, 1);

  await Promise.all([second.start(STARTS[1]), third.start(STARTS[2])]);
  await machines.voters(1, 2, 3);
  // As the manual says, TiDB and client-go ask for the voters once a minute.
  await Promise.all([isWhole(), tidb.learnsOf(endpoints)]);
  await eventually("client-go knows all PDs", () => history.knownPds === endpoints.length);
  assert.is(await application.db.get("app/old"), "kept");
  assert.match(await application.db.put("other", "1").then(String, String), /may not|denied/i);

  // No client reaches etcd or joins, not even one with all rights.
  const commandLine = readFileSync(`/proc/${first.etcdPid}/cmdline`, "utf8");
  const ownPort = /--listen-client-urls=https:\/\/([\d.:]+)/.exec(commandLine)?.[1] as string;
  const reaches = (address: string, name: string): Promise<boolean> =>
    askHttp(address, "/version", {}, clientTls(name === "server" ? { secret } : filesOf(name))).then(
      ({ ok }) => ok,
      () => false,
    );
  const peerPort = `${first.address}:2380`;
  const reached = await Promise.all(["server", "tidb", "app"].map((name) => reaches(peerPort, name)));
  assert.equal([...reached, await reaches(ownPort, "server")], [true, false, false, false]);
  const channel = openChannel(endpoints[0] as string, clientTls(filesOf("tidb")));
  const met = await callUnary(channel, methodInfo("rutilepb.Hosts", "Meet"), {}, LIMIT_MS);
  channel.close();
  assert.match(met.ok ? "it may" : met.error.message, 'only a certificate named "server" may join');
});

procedure(["What each host does"], async () => {
  for (const host of [first, second, third]) {
    await host.kill();
    await allGoOn();
    assert.is((await machines.run(STATUS)).code, 1);
    await host.start();
    await isWhole();
    host.signal("SIGSTOP");
    await allGoOn();
    host.signal("SIGCONT");
    await isWhole();
  }
  await Promise.all([first, second, third].map((host) => host.kill()));
  await Promise.all([third, second, first].map((host) => host.start()));
  await isWhole();
});

procedure(["Remove or replace a host"], async () => {
  await third.kill();
  // Without the dead host, the other two are needed. The stores know that at once, and PD's roster after 3 s.
  const refusal = await machines.run(REMOVE.replace(/3$/, "2"));
  assert.equal([refusal.code, /no (live )?majority.*10\.0\.0\.3/.test(refusal.out)], [1, true], refusal.out);
  await machines.must(REMOVE);
  await allGoOn();
  third.wipe();
  await third.start();
  await isWhole();

  const more = [4, 5].map((n) => (STARTS[2] as string).replace("--host 10.0.0.3", `--host 10.0.0.${n}`));
  await Promise.all(more.map((line) => machines.of(line).start(line)));
  await machines.voters(1, 2, 3);
  // One try must do. Its verdict may be no, because replicas are on their way to the new hosts.
  const throughFifth = STATUS.replace(/--pd \S+/, `--pd 10.0.0.5 --timeout ${LIMIT_MS / 1000}`);
  const { out } = await machines.run(throughFifth);
  assert.match(out, /May any one host fail now\? .*10\.0\.0\.4 +up [^\n]*\n10\.0\.0\.5 +up /s, out);
  await machines.tolerant(STATUS);
  await machines.must(REMOVE);
  assert.is((await third.ended()).code, 0);
  await allGoOn();
  await machines.must(REMOVE.replace(/3$/, "4"));
  await machines.voters(1, 2, 5);
  await isWhole();

  await application?.finish();
  await orders?.finish();
  assert.equal(await history.finish(), { passed: ["raw", "txn"], failed: [] }, `seed ${SEED}`);
  await tidb?.kill();
});

procedure(["Two hosts are lost"], async () => {
  const [asking, confirming] = linesOf(RECOVERY, /host recover/) as [string, string];
  assert.match(await machines.must(asking), "nothing to recover");
  await Promise.all([second.kill(), machines.at(5).kill()]);
  const warning = await eventually("the leader has lost its majority", async () => {
    const { code, out } = await machines.run(asking);
    return code === 0 && out;
  });
  assert.match(warning, /Lost: 10\.0\.0\.[25]:2379, 10\.0\.0\.[25]:2379\..*Acknowledged writes.*add --yes/s);
  assert.is(first.file?.roster.epoch, 1);
  assert.match(await machines.must(confirming), "serving again");

  second.wipe();
  third.wipe();
  await Promise.all([second.start(), third.start()]);
  await machines.tolerant(STATUS);
  await first.kill();
  const db = await open(machines.local(URL).replace("SECRET", secret), {
    timeoutMs: LIMIT_MS,
    retryBudgetMs: LIMIT_MS,
  });
  assert.is(await db.text.get("app/old").finally(() => db.close()), "kept");
});

story.run();
