/**
 * `rutile/keyv` on a directory. Keyv's own suite runs in test/hosts.
 */
import { deepEqual, equal, ok } from "node:assert/strict";
import { Keyv } from "keyv";
import { test } from "uvu";
import { open } from "../../../src/open/index.js";
import { KeyvRutile } from "../../../src/open/keyv.js";
import { finite } from "../../support/client/ttl.js";
import { tmpDir } from "../../support/tmp.js";

test("a directory keeps the pairs, and the store knows their expiry", async () => {
  const dir = tmpDir("keyv");
  const keyv = new Keyv({ store: new KeyvRutile(dir), namespace: "cache", throwOnErrors: true });
  await keyv.set("day", { n: 1 }, 86_400_000);
  await keyv.set("ever", 2);
  await keyv.disconnect();
  const db = await open(dir);
  ok(finite(await db.ttl(["keyv", "cache", "cache:day"])) > 80_000);
  equal(await db.ttl(["keyv", "cache", "cache:ever"]), Infinity);
  deepEqual(await keyv.get("day"), { n: 1 });
  deepEqual((await Promise.all([keyv.delete("ever"), keyv.delete("ever")])).sort(), [false, true]);
  await Promise.all([keyv.disconnect(), db.close()]);
});

test.run();
