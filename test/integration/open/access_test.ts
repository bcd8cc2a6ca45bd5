/**
 * Access rules cover the keys that programs write: text, bytes, arrays and the names of locks, in each key mode.
 * @full
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { connect, open } from "../../../src/open/index.js";
import { TestAuthority } from "../../support/certificates.js";
import { PATIENT, rejection } from "../../support/client/cluster.js";
import { runCtl } from "../../support/client/ctl.js";
import { eventually } from "../../support/eventually.js";
import { KEY_MODES } from "../../support/key_modes.js";
import { openWithHeldLeases } from "../../support/open/stepped.js";
import { startRutile } from "../../support/process/rutile_process.js";
import { tmpDir } from "../../support/tmp.js";

const authority = new TestAuthority();
const [server, tls] = [authority.issue("server"), authority.issue("app")];
const rows = join(tmpDir("access"), "rows.jsonl");
writeFileSync(rows, '{"id":2}');

/** A retry that may not write a key that it reads continues without that lock. */
async function checkRetryOfReader(url: string): Promise<void> {
  await using owner = await open(url, { tls: server, ...PATIENT });
  const { db: held, pause } = await openWithHeldLeases(url, { tls, ...PATIENT });
  await using db = held;
  let runs = 0;
  await db.transaction(async (txn) => {
    const beganMs = performance.now();
    await txn.put("app/order", (await txn.get("price")) ?? 0);
    // The third attempt would have locked the price.
    if (++runs <= 3) await owner.json.put("price", runs, { lockWaitMs: 0 } as object);
    // The function counts as short on any machine.
    pause(beganMs - performance.now());
  });
  assert.equal([runs, await db.get("app/order")], [4, 3]);
}

for (const [mode, keys] of Object.entries(KEY_MODES)) {
  const keyspace = mode === "V2" ? ", keyspace-id = 0" : "";
  const prefixes = [`'["user"]'`, `'["order"]'`, `"app/"${keyspace}`, `"0xfe"${keyspace}`];
  const rules = prefixes.map((it) => `{ name = "app", allow = "write", prefix = ${it} }`);
  const config = [
    ...Object.entries(keys).map((entry) => entry.join(" = ")),
    ...(["ca", "cert", "key"] as const).map((name) => `security.${name}-path = "${server[name]}"`),
    `security.access-rules = [${rules}, { name = "app", allow = "read", prefix = "price"${keyspace} }]`,
  ].join("\n");

  test(`${mode}: a client has its prefixes and no more`, async () => {
    const node = await startRutile({ config });
    const { pd } = node.ready;
    try {
      const options = { tls, ...PATIENT };
      const db = await (mode === "V1TTL" ? connect(pd, options) : open(`rutile://${pd}`, options));
      try {
        for (const key of [["user"], ["user", 1], "app/1", Uint8Array.of(0xfe, 1)]) await db.put(key, "1");
        assert.is(await db.count({ prefix: ["user"] }), 2);
        for (const key of [["users"], ["user\0"], "user", "apq", Uint8Array.of(0xff)])
          assert.match(await rejection(db.get(key)), "permission denied");
        if (mode !== "V1TTL") {
          await checkRetryOfReader(`rutile://${pd}`);
          await (await db.json.collection("order", { key: "id" })).put({ id: 1 });
          const orders = await db.json.collection("order", { key: "id", indexes: { n: { on: "n", unique: true } } });
          await orders.migrate("n", (old) => ({ ...old, n: 2 }));
          assert.equal([await orders.index("n").get(2), await orders.dropIndex("n")], [{ id: 1, n: 2 }, true]);
          for (const name of [["user"], ["user", "leader"], "app/leader"]) {
            const held = await db.lock(name);
            const waiting = db.lock(name);
            assert.match(await rejection(db.lock(name, { timeoutMs: 200 })), "Timeout");
            await held.release();
            await (await waiting).release();
          }
          for (const name of [["users"], ["user\0"], "user", "app", "apq"])
            assert.match(
              await rejection(db.lock(name)),
              /the lock .*permission denied.*"write" permission for its name/,
            );
        }
      } finally {
        await db.close();
      }
      const flags = ["--pd", pd, "--timeout", "60", "--cacert", tls.ca, "--cert", tls.cert, "--key", tls.key];
      const kind = mode === "V1TTL" ? "--no-txn" : "--txn";
      assert.is((await runCtl(...flags, "get", kind, '["user",1]')).out, "1");
      if (mode !== "V1") return;
      assert.match((await runCtl(...flags, "get", '["user",1]')).error, "--txn or --no-txn names the kind");
      // The first --key is that of TLS.
      for (const more of [
        ["--key", '["user",{id}]', "--row-as-json", "--txn"],
        ["--collection", "order"],
      ]) {
        const { code, error } = await runCtl(...flags, "import", rows, ...more);
        assert.is(code, 0, error);
      }
      // On a machine that stalls, the command may give up before it has found the reason.
      const advised = [["watch"], ["get", "a"], ["stores"]].map((command) =>
        eventually(`the advice of ${command}`, async () => {
          const { error } = await runCtl("--pd", pd, "--timeout", "1", ...command);
          return /TLS.*: pass --secret-file/.test(error);
        }),
      );
      await Promise.all(advised);
    } finally {
      await node.stop();
    }
  });
}

test.run();
