/**
 * Whole clusters with TLS: clients, ctl, stores among each other, and what a plain one is told.
 * @full
 */

import { existsSync } from "node:fs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { connect } from "../../../src/client/index.js";
import { TestAuthority } from "../../support/certificates.js";
import { runCtl } from "../../support/client/ctl.js";
import { Rutile } from "../../support/process/rutile.js";
import { startRutile } from "../../support/process/rutile_process.js";

const authority = new TestAuthority();
const server = authority.issue("server");
const client = authority.issue("client");
const flags = ["--cacert", client.ca, "--cert", client.cert, "--key", client.key];

/** The configuration of a process with TLS. */
const security = `[security]
ca-path = "${server.ca}"
cert-path = "${server.cert}"
key-path = "${server.key}"
`;

test("start: raw and transactional clients, ctl and the status page, all by TLS", async () => {
  const node = await startRutile({ config: security });
  const { pd, status, store } = node.ready;
  const options = { pdEndpoints: [`https://${pd}`], tls: client, timeoutMs: 20_000 };
  const raw = await connect(options);
  await raw.put("a", "1");
  assert.is(Buffer.from((await raw.get("a")) ?? []).toString(), "1");
  await raw.close();
  const txn = await connect(options);
  await txn.transaction(async (t) => t.put("b", "2"));
  await txn.close();
  const ctl = (...args: string[]) => runCtl("--pd", pd, ...flags, ...args);
  assert.is((await ctl("get", "--no-txn", "a")).out, "1");
  assert.match((await ctl("stores")).out, new RegExp(store));
  const page = await ctl("--json", "txn");
  assert.is(JSON.parse(page.out)[0].problem, undefined);
  assert.is((await ctl("raft", "2")).code, 0);
  assert.is((await ctl("config", "show")).code, 0);
  assert.is((await ctl("region", "--key", "z")).code, 0, "both --key are told apart");
  assert.match((await runCtl("--pd", pd, "--timeout", "1", "stores")).error, /may expect TLS/);
  assert.match(
    (await runCtl("--pd", pd, "--cacert", "/no/ca.pem", "stores")).error,
    /--cacert: \/no\/ca\.pem: there is no such file/,
  );
  assert.match((await runCtl("--pd", status, "--timeout", "1", ...flags, "stores")).error, /PD/);
  assert.is(await node.stop(), 0);
});

test("up makes its own certificates and prints how to connect", async () => {
  const up = new Rutile(["up", "--tls", "--base-port", "0", "--memory", "--stores", "1"]);
  const { pd, tls } = await up.ready();
  assert.ok(tls !== undefined);
  const args = ["--cacert", tls.ca, "--cert", tls.cert, "--key", tls.key];
  assert.is((await runCtl("--pd", pd as string, ...args, "put", "k", "v")).out, "ok");
  await up.printed(`--cacert ${tls.ca}`);
  assert.match(up.stdout, /https:\/\/127\.0\.0\.1:\d+\/status/);
  assert.is((await up.stop()).code, 0);
  assert.not(existsSync(tls.ca), "certificates of a cluster in memory go with it");
});

test.run();
