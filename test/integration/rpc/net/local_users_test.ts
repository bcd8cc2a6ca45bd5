/** Which users of the machine the loopback ports admit without TLS. */
import { execFileSync, spawnSync } from "node:child_process";
import { chmodSync, chownSync, mkdirSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { suite } from "uvu";
import * as assert from "uvu/assert";
import { loadLibrary } from "../../../../src/engine/index.js";
import { Cluster } from "../../../../src/testing/index.js";
import { canBeOthers, GROUP, MEMBER, STRANGER } from "../../../support/open/users.js";
import { runAsync } from "../../../support/process/run_async.js";
import { ANY_PORTS, ANY_STORE_PORTS, type Ready, Rutile } from "../../../support/process/rutile.js";
import { tmpDir } from "../../../support/tmp.js";

const test = suite("local_users");
const VISITOR = fileURLToPath(new URL("../../../support/process/visitor.js", import.meta.url));
const WHY = "the port does not admit this user";

/** Asserts what each target answers to the user `ids[0]`, whose further groups follow. */
async function check(ids: readonly number[], wanted: Readonly<Record<string, string>>): Promise<void> {
  const { stderr, stdout } = await runAsync(process.execPath, [VISITOR, ids.join(), ...Object.keys(wanted)]);
  assert.ok(stdout, stderr);
  const answers: string[] = JSON.parse(stdout);
  for (const [i, [target, pattern]] of Object.entries(wanted).entries())
    assert.match(`${answers[i]}`, new RegExp(`^${pattern}`), `${target}: ${answers[i]}`);
}

type Ports = Pick<Ready, "pd" | "status" | "store">;

const refused = ({ pd, status, store }: Ports): Record<string, string> => ({
  [`rutile://${pd}`]: `RUTILE:Client:PdRefused .*${WHY}.* is from user \\d+; .*rutile secret.*--insecure`,
  [`grpc://${pd}`]: `7 ${WHY}`,
  [`grpc://${store}`]: `7 ${WHY}`,
  [`http://${pd}/pd/api/v1/stores`]: `403 ${WHY}`,
  [`http://${status}/config`]: `403 ${WHY}`,
  [`http://${status}/metrics`]: "200",
  [`http://${status}/live`]: "200",
});

const admitted = ({ pd, status }: Ports): Record<string, string> => ({
  [`rutile://${pd}`]: "read",
  [`http://${pd}/pd/api/v1/stores`]: "200",
  [`http://${status}/config`]: "200",
});

async function serving(args: readonly string[], work: (ready: Ready, server: Rutile) => Promise<void>): Promise<void> {
  const server = new Rutile(args);
  await work(await server.ready(), server).finally(() => server.stop());
}

/** Returns a folder for data directories that GROUP shares. */
function groupFolder(): string {
  const folder = tmpDir("users");
  chownSync(folder, 0, GROUP);
  chmodSync(folder, 0o2770);
  return folder;
}

const share = (dir: string): void => void execFileSync("chmod", ["-R", "g+rwX", dir]);

/** Gives `path` an access list with these rights for its group, and one entry for a user. Few machines have setfacl. */
function setAccessList(path: string, groupRights: number, uid: number, userRights: number): void {
  const [owner, user, group, mask, other] = [1, 2, 4, 16, 32];
  const entries = [
    [owner, 7],
    [user, userRights, uid],
    [group, groupRights],
    [mask, 7],
    [other, 0],
  ];
  const list = Buffer.from(
    Uint32Array.from([2, ...entries.flatMap(([tag = 0, rights = 0, id = 0]) => [tag | (rights << 16), id])]).buffer,
  );
  const setxattr = loadLibrary(null).func("setxattr", "int", [
    "const char *",
    "const char *",
    "void *",
    "size_t",
    "int",
  ]);
  assert.is(setxattr(path, "system.posix_acl_access", list, list.length, 0), 0);
}

test("a client that stops sending after its request gets the answer, and then the connection ends", () =>
  serving(["start", "--memory", ...ANY_PORTS], async ({ pd, status }) => {
    for (const url of [`http://${pd}/pd/api/v1/stores`, `http://${status}/config`, `http://${status}/metrics`]) {
      const { host, hostname, pathname, port } = new URL(url);
      const socket = connect(Number(port), hostname).end(`GET ${pathname} HTTP/1.1\r\nHost: ${host}\r\n\r\n`);
      assert.match(Buffer.concat(await socket.toArray()).toString(), /^HTTP\/1.1 200 /, url);
    }
  }));

if (canBeOthers()) {
  test("an access list decides as it does for the directory itself", async () => {
    const folder = groupFolder();
    const dir = join(folder, "data");
    mkdirSync(dir);
    await serving(["start", "--data-dir", dir, ...ANY_PORTS], async ({ pd }) => {
      share(dir);
      const expect = async (mayOpen: boolean): Promise<void> => {
        assert.is(spawnSync("ls", [dir], { uid: MEMBER, gid: GROUP, cwd: "/" }).status === 0, mayOpen);
        await check([MEMBER, GROUP], { [`http://${pd}/pd/api/v1/stores`]: mayOpen ? "200" : `403 ${WHY}` });
      };
      // In all of these, the mode shows rwx for the group.
      for (const path of [folder, dir]) {
        setAccessList(path, 0, STRANGER, 7);
        await expect(false);
        setAccessList(path, 7, MEMBER, 0);
        await expect(false);
        setAccessList(path, 0, MEMBER, 7);
        await expect(true);
        setAccessList(path, 7, STRANGER, 0);
        await expect(true);
      }
    });
  });

  test("start admits the users who may open its directory, and shows probes and metrics to all", async () => {
    const folder = groupFolder();
    const dir = join(folder, "data");
    mkdirSync(dir);
    await serving(["start", "--data-dir", dir, ...ANY_PORTS], async (ready, server) => {
      const probes = { [`http://${ready.pd}/metrics`]: "200", [`http://${ready.pd}/pd/api/v1/ping`]: "200" };
      await check([MEMBER, GROUP], { ...refused(ready), ...probes });
      assert.match(server.stderr, `is from user ${MEMBER}`);
      share(join(dir, "pd"));
      await check([MEMBER, GROUP], { [`rutile://${ready.pd}`]: `RUTILE:Client:Refused .*${ready.store}: ${WHY}` });
      share(dir);
      await Promise.all([check([MEMBER, GROUP], admitted(ready)), check([STRANGER], refused(ready))]);
      chmodSync(folder, 0o700);
      await check([MEMBER, GROUP], refused(ready));
    });
  });

  test("a cluster in memory admits no other user, unless it is insecure", async () => {
    const up = ["up", "--memory", "--stores", "1", "--base-port", "0"];
    await serving(up, (ready) => check([STRANGER], refused(ready)));
    await serving([...up, "--insecure"], (ready) => check([STRANGER], admitted(ready)));
  });

  test("a store of another user ends, and says why", async () => {
    await serving(["pd", "--memory", "--client-urls", "http://127.0.0.1:0"], async ({ pd }) => {
      // The store may still read the checkout.
      const caps = ["--inh-caps", "--ambient-caps"].map((flag) => `${flag}=+dac_override`);
      const under = ["setpriv", `--reuid=${STRANGER}`, ...caps];
      const store = new Rutile(["store", "--memory", "--pd-endpoints", `${pd}`, ...ANY_STORE_PORTS], { under });
      assert.is((await store.exited).code, 1);
      assert.match(store.stderr, new RegExp(`${WHY}.* user ${STRANGER}; run clients, proxies and all members as`));
    });
  });

  test("the proxies and the control server of a test cluster admit no other user", async () => {
    const cluster = new Cluster({ mode: "inProcess", memory: true, stores: 1 });
    await cluster.start();
    try {
      const [store] = cluster.stores;
      const ports = { pd: `${cluster.pdEndpoints[0]}`, store: `${store?.address}`, status: `${store?.statusAddress}` };
      await check([STRANGER], { ...refused(ports), [`http://${await cluster.http()}/cluster`]: `403 .*${WHY}` });
    } finally {
      await cluster.stop();
    }
  });
}

test.run();
