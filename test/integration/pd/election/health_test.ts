/**
 * What PD finds out about the members of a real etcd, its own or an external one.
 * @full
 * @alone
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { DAY_MS, NULL_LOGGER, NULL_METRICS } from "../../../../src/base/index.js";
import { openEngine } from "../../../../src/engine/index.js";
import { REAL_CLOCK } from "../../../../src/node/index.js";
import { PD_DEFAULTS, type Pd, startElectedPd, type Verdict } from "../../../../src/pd/index.js";
import { EtcdHealth } from "../../../../src/pd/server/election/etcd_health.js";
import { EtcdLink, type EtcdOptions } from "../../../../src/pd/server/election/etcd_link.js";
import { clientTls, TestAuthority } from "../../../support/certificates.js";
import { eventually } from "../../../support/eventually.js";
import { spawnEtcd, spawnEtcdOnHosts } from "../../../support/pd/etcd_process.js";
import { hasProgram, requires } from "../../../support/requires.js";
import { testPrng } from "../../../support/seeds.js";

const HOSTS = ["127.0.0.1", "127.0.0.2", "127.0.0.3"];
const ETCD = { prefix: "/rutile", leaseMs: 1500, tls: undefined };
const DEPS = { clock: REAL_CLOCK, logger: NULL_LOGGER, metrics: NULL_METRICS };
const hasEtcd = requires("etcd", () => hasProgram("etcd"));

test("of its own etcd, a voter is as well as the PD of its name, and a learner does not count", async () => {
  if (!hasEtcd) return;
  const etcds = await spawnEtcdOnHosts(HOSTS);
  const prng = testPrng(1);
  const deps = {
    ...DEPS,
    openEngine,
    onFatal: assert.unreachable,
    randomU32: () => prng.nextU32(),
  };
  const pds: Pd[] = [];
  try {
    for (const [at, { address }] of etcds.entries()) {
      const options = {
        ...PD_DEFAULTS,
        name: `m${at}`,
        host: `${HOSTS[at]}`,
        port: 0,
        dataDir: "",
      };
      const etcd = { ...ETCD, endpoints: [address], isOwn: true };
      pds.push(await startElectedPd(options, etcd, deps, new AbortController().signal));
    }
    const learner = { peerURLs: ["unix://127.0.0.4:4"], isLearner: true };
    // etcd takes a member only when the others have been connected for some seconds.
    await eventually("a learner", () =>
      etcds[0]?.client.callRaw("etcdserverpb.Cluster", "MemberAdd", learner).catch(() => false),
    );
    const shows = (expected: string) =>
      eventually(expected, async () => {
        const answer = await fetch(`http://${pds[0]?.address}/pd/api/v1/tolerance`);
        const { hosts } = answer.ok ? ((await answer.json()) as Verdict) : { hosts: [] };
        const rows = hosts.map(({ host, needed_for, state }) => [host, state, ...needed_for]);
        return rows.join(" ") === expected;
      });
    await shows("127.0.0.1,up 127.0.0.2,up 127.0.0.3,up");
    await etcds[2]?.stop();
    await shows("127.0.0.1,up,etcd 127.0.0.2,up,etcd 127.0.0.3,impaired");
    await pds.pop()?.stop();
    await shows("127.0.0.1,up,etcd 127.0.0.2,up,etcd 127.0.0.3,down");
  } finally {
    await Promise.all(pds.map((pd) => pd.stop()));
    await Promise.all(etcds.map((etcd) => etcd.stop()));
  }
});

test("members that are not among the endpoints are asked too, also when one is frozen", async () => {
  if (!hasEtcd) return;
  const etcds = await spawnEtcdOnHosts(HOSTS);
  const link = new EtcdLink({ ...ETCD, endpoints: [`${etcds[0]?.address}`] });
  const health = new EtcdHealth(link, DEPS);
  const areDown = (names: string) =>
    eventually(`down: ${names}`, async () => {
      const { members } = await health.facts();
      const down = members.filter(({ isDown }) => isDown).map(({ host }) => host);
      return members.length === HOSTS.length && down.join() === names;
    });
  try {
    await areDown("");
    etcds[1]?.child.kill("SIGSTOP");
    await areDown("127.0.0.2");
  } finally {
    link.close();
    await Promise.all(etcds.map((etcd) => etcd.stop()));
  }
});

test("an external etcd's certificate counts, and the clients' authority is warned of", async () => {
  if (!hasEtcd) return;
  const authority = new TestAuthority();
  const { ca, cert, key } = authority.issue("etcd", { until: 3 });
  const url = "https://127.0.0.1:0";
  const etcd = await spawnEtcd(undefined, [
    ...["--listen-peer-urls", "http://127.0.0.1:0", "--client-cert-auth"],
    ...["--listen-client-urls", url, "--advertise-client-urls", url],
    ...["--cert-file", cert, "--key-file", key, "--trusted-ca-file", ca],
  ]);
  const options = { ...ETCD, endpoints: [etcd.address], tls: clientTls(authority.issue("pd")) };
  const link = new EtcdLink(options);
  const warnings = (clients: TestAuthority, given: EtcdOptions): string[] => {
    const lines: string[] = [];
    const client = clientTls(clients.issue("server"));
    const server = { ...client, needsClientCertificate: true, allowedNames: [] };
    const logger = { ...NULL_LOGGER, warn: (line: string) => void lines.push(line) };
    const own = new EtcdLink(given);
    const health = new EtcdHealth(own, { ...DEPS, logger, tls: { client, server } });
    health.start();
    health.stop();
    own.close();
    return [...lines];
  };
  try {
    assert.match(warnings(authority, options).join(), /^etcd shares the CA/);
    assert.equal(warnings(authority, { ...options, isOwn: true }), []);
    assert.equal(warnings(new TestAuthority(), options), []);
    await eventually("the end of etcd's certificate", async () => {
      const [member] = (await new EtcdHealth(link, DEPS).facts()).members;
      return (member?.certificateEndMs ?? Infinity) < Date.now() + 4 * DAY_MS;
    });
  } finally {
    link.close();
    await etcd.stop();
  }
});

test.run();
