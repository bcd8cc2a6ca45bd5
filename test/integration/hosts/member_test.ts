/**
 * A host's own etcd: its upkeep, and its file as a recovery reads it.
 * @full
 * @variants ETCD=system,3.6
 */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB, NULL_LOGGER, utf8 } from "../../../src/base/index.js";
import { etcdserverpb, type MethodInfo, methodInfo } from "../../../src/format/pb/index.js";
import { REAL_CLOCK } from "../../../src/node/index.js";
import { readDatabase, readMembers } from "../../../src/pd/membership/etcd/database.js";
import { UnnamedFiles } from "../../../src/pd/membership/etcd/key_files.js";
import { databaseIn, freeAddress, OwnMember, tend } from "../../../src/pd/membership/etcd/member.js";
import { askPeer } from "../../../src/pd/membership/etcd/peer.js";
import { findEtcd } from "../../../src/pd/membership/etcd/program.js";
import { callUnary, openChannel } from "../../../src/pd_client/index.js";
import { eventually } from "../../support/eventually.js";
import { etcdPresent } from "../../support/hosts/machines.js";
import { buildEtcd } from "../../support/interop.js";
import { hasProgram, requires } from "../../support/requires.js";
import { testPrng } from "../../support/seeds.js";
import { tmpDir } from "../../support/tmp.js";

const isBuilt = process.env.ETCD === "3.6";
const present = isBuilt ? requires("go", () => hasProgram("go")) : etcdPresent();
const withEtcd = present ? test : test.skip;
const TIMEOUT_MS = 120_000;

type Call = <Request, Response>(
  method: MethodInfo<Request, unknown, never, Response>,
  request: Request,
) => Promise<Response>;

/** Returns the file of the member, once it has stopped. */
async function withMember(work: (member: OwnMember, call: Call) => Promise<void>): Promise<string> {
  const dir = tmpDir("member");
  const peerListen = await freeAddress({ host: "127.0.0.1", port: 0 });
  const peerUrl = `https://127.0.0.1:${peerListen.port}`;
  const program = await findEtcd(isBuilt ? await buildEtcd() : "etcd");
  const plan = {
    name: "a",
    peerUrl,
    initialCluster: `a=${peerUrl}`,
    token: "t",
    peerTls: undefined,
  };
  const deps = { clock: REAL_CLOCK, logger: NULL_LOGGER, onExit: () => {} };
  const member = await OwnMember.start({ ...plan, dir, peerListen, program, leaseMs: 1500 }, deps);
  const channel = openChannel(member.options.endpoints[0] as string, member.options.tls);
  try {
    await member.serving(new AbortController().signal);
    await work(member, async (method, request) => {
      const reply = await callUnary(channel, method, request, TIMEOUT_MS);
      if (reply.ok) return reply.value;
      throw new Error(reply.error.message);
    });
  } finally {
    channel.close();
    await member.stop();
  }
  return databaseIn(dir);
}

const PUT = methodInfo("etcdserverpb.KV", "Put");
const DELETE = methodInfo("etcdserverpb.KV", "DeleteRange");
const COMPACT = methodInfo("etcdserverpb.KV", "Compact");

withEtcd("the file gives the newest value of each key, and damage is named", async () => {
  const prng = testPrng(Date.now());
  const model = new Map<string, string>();
  const path = await withMember(async ({ api }, call) => {
    for (let i = 0; i < 400; i++) model.set(`/many/${i}`, "x".repeat(i * 20));
    await api.putAll([...model].map(([key, value]) => [key, utf8(value)]));
    for (let step = 0; step < 300; step++) {
      const key = `/many/${prng.below(40)}`;
      const value = `${step}`.repeat(prng.ratio(1, 20) ? 50_000 : prng.below(3));
      const isDelete = prng.ratio(1, 3);
      if (isDelete) model.delete(key);
      else model.set(key, value);
      const { header } = isDelete
        ? await call(DELETE, { key: utf8(key) })
        : await call(PUT, { key: utf8(key), value: utf8(value) });
      if (step === 150) await call(COMPACT, { revision: header?.revision, physical: true });
    }
  });
  const found = [...readDatabase(path)].map(([key, value]) => [key, Buffer.from(value).toString()]);
  assert.equal(Object.fromEntries(found), Object.fromEntries(model));
  const whole = readFileSync(path);
  for (const damaged of [Buffer.alloc(0), Buffer.alloc(whole.length), whole.subarray(0, 16_384)]) {
    writeFileSync(path, damaged);
    assert.throws(() => readDatabase(path), /cannot read PD's data from/);
  }
});

withEtcd("the file tells the members, the version and the revision, as etcd did", async () => {
  let told: object = {};
  const path = await withMember(async ({ api }) => {
    await api.putAll([["/key", utf8("value")]]);
    await api.addLearner("https://127.0.0.1:1");
    const members = (await api.members()).map(({ name: _, ...member }) => member);
    const ask = async () =>
      (await askPeer(`${members.find((it) => !it.isLearner)?.peerUrl.slice(8)}`, undefined))?.clusterMinor;
    const clusterMinor = await eventually("the cluster's version", ask);
    told = { members: new Set(members), clusterMinor, revision: (await api.status()).revision };
  });
  const stored = readMembers(path);
  assert.equal({ ...stored, members: new Set(stored?.members) }, told);
});

withEtcd("upkeep shrinks a file of free pages, and ends the alarm of a full one", async () => {
  await withMember(async ({ api }, call) => {
    for (let i = 0; i < 8; i++) await call(PUT, { key: utf8("large"), value: Buffer.alloc(MIB) });
    const { header } = await call(DELETE, { key: utf8("large") });
    await call(COMPACT, { revision: header?.revision, physical: true });
    // Pages count as free after the next commits.
    for (let i = 0; (await api.status()).usedBytes > MIB; i++)
      await call(PUT, { key: utf8("small"), value: utf8(`${i}`) });
    const alarm = { memberID: header?.memberId, alarm: etcdserverpb.AlarmType.NOSPACE };
    await call(methodInfo("etcdserverpb.Maintenance", "Alarm"), {
      ...alarm,
      action: etcdserverpb.AlarmRequest.AlarmAction.ACTIVATE,
    });
    const before = await api.status();
    await tend(api, MIB);
    const after = await api.status();
    assert.equal([before.isFull, after.isFull], [true, false]);
    assert.ok(before.sizeBytes > 8 * MIB && after.sizeBytes < 2 * MIB, `${before.sizeBytes} to ${after.sizeBytes}`);
    await call(PUT, { key: utf8("after"), value: utf8("1") });
  });
});

test("key files without a name skip a folder that fails, and can be rewritten", () => {
  const dir = tmpDir("keys");
  const files = new UnnamedFiles(["/no/such/folder", dir]);
  assert.is(files.write("key", "a long text"), files.write("key", "short"));
  assert.equal([readFileSync(`/proc/self/fd/${files.descriptors[0]}`, "utf8"), readdirSync(dir)], ["short", []]);
  files.remove();
  assert.throws(() => new UnnamedFiles(["/no/such/folder"]).write("key", ""), /make \/no\/such\/folder writable/);
});

test("temporary key files are private, and go when their process is killed", async () => {
  const module = (name: string): string => import.meta.resolve(`../../../src/pd/membership/etcd/${name}.js`);
  const program = `
    import { EtcdChild } from "${module("child")}";
    import { TemporaryFiles } from "${module("key_files")}";
    const files = new TemporaryFiles();
    new EtcdChild(["sleep", "600"], undefined, files, { clock: { monotonicMs: () => 0 } });
    console.log(files.write("key", "text"));`;
  const parent = spawn(process.execPath, ["--input-type=module", "-e", program], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  const path = `${(await once(parent.stdout, "data"))[0]}`.trim();
  const modes = [path, dirname(path)].map((it) => statSync(it).mode & 0o777);
  parent.kill("SIGKILL");
  assert.equal(modes, [0o600, 0o700]);
  await eventually("the folder is gone", () => !existsSync(dirname(path)));
});

test.run();
