/**
 * The procedure of docs/operate/cluster.md that makes a cluster of a program's directory.
 * @full
 * @timeout 600
 * @cluster
 */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { open } from "../../../src/open/index.js";
import { newSecretFile } from "../../support/certificates.js";
import { sectionOf } from "../../support/docs/pages.js";
import { Host, LIMIT_MS, THIS_PROGRAM } from "../../support/procedures/host.js";
import { proceduresOn } from "../../support/procedures/procedure.js";
import { Site } from "../../support/procedures/site.js";

const secretFile = newSecretFile();
const site = new Site({ mode: "V1 txn", secretFile });
const suite = proceduresOn("growth", site);
const { procedure } = suite;
const PATIENCE = { timeoutMs: LIMIT_MS, retryBudgetMs: LIMIT_MS, connectTimeoutMs: LIMIT_MS };
const USERS = Array.from({ length: 100 }, (_, id) => ({ key: ["user", id], value: `user ${id}` }));

/** The lines of the page. They set only what a Host sets too, which takes addresses of loopback. */
const PD_LINE = /^rutile pd --data-dir (\S+) --client-urls https:\/\/(\S+) --secret-file secret$/m;
const STORE_LINE =
  /^rutile store --data-dir (\S+) --addr \S+ --status-addr \S+ --pd-endpoints (\S+) --secret-file secret$/gm;

procedure(["PD and stores as separate processes"], async () => {
  const data = join(site.dir, "data");
  const embedded = await open(data, PATIENCE);
  await embedded.text.batchPut(USERS, { ttlSeconds: 86_400 });
  await embedded.close();

  const section = sectionOf("docs/operate/cluster.md", "PD and stores as separate processes");
  const [, pdDir = "", pdAddress] = PD_LINE.exec(section) ?? [];
  site.pds.push(
    new Host("pd", "pd", join(site.dir, pdDir), THIS_PROGRAM, { "security.secret-file": JSON.stringify(secretFile) }),
  );
  await site.pd.start();
  for (const [, dir = "", endpoint] of section.matchAll(STORE_LINE)) {
    assert.is(endpoint, pdAddress);
    const store = site.newStore();
    store.dir = join(site.dir, dir);
    store.settings["server.labels"] = "{}";
  }
  assert.is(site.stores.length, 3);
  await site.start();
  await site.replicated();

  // Without the directory's own store, only copies can answer.
  const first = site.stores[0] as Host;
  await first.kill();
  const db = await open(`rutile://${readFileSync(secretFile, "utf8")}@${site.pd.address}`, PATIENCE);
  try {
    assert.equal(await db.text.scan({ prefix: ["user"] }).toArray(), USERS);
    assert.ok(Number.isFinite(await db.ttl(["user", 0])), "the expiry is kept");
    await site.load.goesOn();
  } finally {
    await db.close();
  }

  await site.pd.stop();
  const refusal = await open(data, PATIENCE).then((opened) => opened.close(), String);
  assert.match(refusal ?? "it opens", /stores/);
  await site.pd.start();
  await first.start();
});

suite.run();
