/**
 * Debian's etcdctl against PD's port: every command that works with keys, leases, locks, elections and
 * the state of a member. A snapshot of PD starts a real etcd.
 * @alone
 */

import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8 } from "../../../../src/base/index.js";
import { startTestPd } from "../../../support/pd/embedded.js";
import { spawnEtcd } from "../../../support/pd/etcd_process.js";
import { PATIENT_ETCDCTL } from "../../../support/pd/retrying.js";
import { Subprocess } from "../../../support/process/subprocess.js";
import { hasProgram, requires } from "../../../support/requires.js";
import { tmpDir } from "../../../support/tmp.js";

interface Run {
  /** Written to its input. */
  readonly input?: string;
  /** It is interrupted when its output has this. */
  readonly until?: RegExp;
  /** Called with its output so far. */
  readonly onOutput?: (output: string) => void;
}

type Ctl = (args: string, run?: Run) => Promise<string>;

/** Returns a function that runs etcdctl and resolves with what it printed; rejects when it fails. */
function ctlOf(endpoint: string): Ctl {
  return async (args, { input = "", onOutput, until } = {}) => {
    const line = ["etcdctl", `--endpoints=${endpoint}`, ...PATIENT_ETCDCTL, ...args.split(" ")];
    const ctl = new Subprocess(line, {
      env: { ...process.env, ETCDCTL_API: "3" },
      timeout: 60_000,
      killSignal: "SIGKILL",
    });
    let isEnough = false;
    ctl.child.stdout?.on("data", () => {
      onOutput?.(ctl.stdout);
      if (isEnough || until?.test(ctl.stdout) !== true) return;
      isEnough = true;
      ctl.child.kill("SIGINT");
    });
    ctl.child.stdin?.end(input);
    const end = await ctl.ended;
    if (end === 0 || isEnough) return ctl.stdout.trim();
    throw new Error(`etcdctl ${args}: ${end}\n${ctl.stdout}\n${ctl.stderr}`);
  };
}

async function withCtl(run: (ctl: Ctl, address: string) => Promise<void>): Promise<void> {
  const pd = await startTestPd();
  try {
    await run(ctlOf(pd.pd.address), pd.pd.address);
  } finally {
    await pd.stop();
  }
}

if (requires("etcdctl", () => hasProgram("etcdctl"))) {
  test("txn, compaction, watch from a revision", () =>
    withCtl(async (ctl) => {
      const txn = 'value("a") = "1"\n\nput a 2\nput b 1\n\nput a 1\nget a\n\n';
      assert.match(await ctl("txn", { input: txn }), /FAILURE\s+OK\s+a\s+1/);
      assert.match(await ctl("txn", { input: txn }), /SUCCESS\s+OK\s+OK/);
      const seen = await ctl("watch --prefix --rev=2 --prev-kv a", {
        until: /PUT[\s\S]*PUT[\s\S]*\n2\n/,
      });
      assert.is(seen, "PUT\na\n1\nPUT\na\n1\na\n2");
      assert.is(await ctl("compaction 3"), "compacted revision 3");
      assert.is(await ctl("get a --rev=3"), "a\n2");
      for (const past of ["get a --rev=2", "watch --rev=2 a"]) {
        const text = await ctl(past).catch((error: Error) => error.message);
        assert.match(text, /required revision has been compacted/);
      }
    }));

  test("lease grant, timetolive, list, keep-alive, revoke", () =>
    withCtl(async (ctl) => {
      const granted = /^lease (\w+) granted with TTL\(600s\)$/.exec(await ctl("lease grant 600"));
      const id = granted?.[1] ?? "";
      assert.is(await ctl(`put --lease=${id} a 1`), "OK");
      assert.match(await ctl(`lease timetolive --keys ${id}`), /granted with TTL\(600s\).*\[a\]/);
      assert.is(await ctl("lease list"), `found 1 leases\n${id}`);
      assert.is(await ctl(`lease keep-alive --once ${id}`), `lease ${id} keepalived with TTL(600)`);
      assert.is(await ctl(`lease revoke ${id}`), `lease ${id} revoked`);
      assert.is(await ctl("get a"), "");
      assert.is(await ctl(`lease timetolive ${id}`), `lease ${id} already expired`);
    }));

  test("lock and elect: the second waits for the first", () =>
    withCtl(async (ctl) => {
      assert.match(await ctl("lock name echo mine"), /^mine$/);
      let second: Promise<string> | undefined;
      const first = await ctl("elect sql one", {
        onOutput: () => {
          second ??= ctl("elect sql two", { until: /two/ });
        },
        until: /one\n/,
      });
      assert.match(first, /^sql\/\w+\none$/);
      assert.match((await second) ?? "", /^sql\/\w+\ntwo$/);
    }));

  test("endpoint status, health and hashkv; a URL serves for keys and health", () =>
    withCtl(async (_ctl, address) => {
      for (const ctl of [address, `http://${address}`].map((endpoint) => ctlOf(endpoint))) {
        await ctl("put a 1");
        assert.match(await ctl("endpoint health"), /is healthy|^$/);
        assert.match(await ctl("alarm list"), /^$/);
      }
      // These commands send the endpoint as `:authority`, where Node's HTTP/2 refuses a URL.
      const byUrl = ctlOf(`http://${address}`)("endpoint status");
      assert.match(await byUrl.then(String, String), /Failed to get the status/);
      const ctl = ctlOf(address);
      assert.match(await ctl("endpoint status"), /^127[^,]*, \w+, 3\.4\.\d+, .*true/);
      assert.match(await ctl("endpoint hashkv"), /^127[^,]*, [1-9]\d*$/);
      assert.match(await ctl("defrag"), /Finished defragmenting/);
    }));

  test("a snapshot is a database of etcd: its keys, revisions and leases start a member", async () => {
    const pd = await startTestPd();
    const dir = tmpDir("etcd-snapshot");
    const ctl = ctlOf(pd.pd.address);
    const large = "x".repeat(20_000);
    const put = (key: string, value: string, lease = 0) =>
      pd.client.callRaw("etcdserverpb.KV", "Put", { key: utf8(key), value: utf8(value), lease });
    await pd.client.callRaw("etcdserverpb.Lease", "LeaseGrant", { ID: 77, TTL: 600 });
    for (let key = 0; key < 300; key++) await put(`k${key}`, `value ${key}`);
    await put("k7", large, 77);
    await ctl("txn", { input: "\nput t1 1\nput t2 2\n\n\n" });
    await ctl("del k299");
    const file = join(dir, "file.db");
    const expected = await ctl("get --prefix k -w=json");
    assert.match(await ctl(`snapshot save ${file}`), /Snapshot saved/);
    await pd.stop();
    assert.match(await ctl(`snapshot status ${file}`), /^\w+, 303, 304, /);
    if (!requires("etcd", () => hasProgram("etcd"))) return;
    const dataDir = join(dir, "restored");
    await ctl(`snapshot restore ${file} --data-dir ${dataDir}`);
    const etcd = await spawnEtcd(dataDir);
    try {
      const restored = ctlOf(etcd.address);
      const pairsOf = (text: string): unknown => (JSON.parse(text) as { kvs: unknown }).kvs;
      assert.equal(pairsOf(await restored("get --prefix k -w=json")), pairsOf(expected));
      assert.match(await restored("lease timetolive --keys 4d"), /\[k7\]/);
      assert.is(await restored("get --prefix t --print-value-only"), "1\n2");
      // The newest revision was a delete, which the file does not hold.
      assert.match(await restored("get t1 -w=json"), /"revision":304,/);
    } finally {
      await etcd.stop();
    }
  });
}

test.run();
