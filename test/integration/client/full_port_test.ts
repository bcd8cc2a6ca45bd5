/** A client beyond the connection limit of a port is told so. */
import { setTimeout as sleep } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { errorMessage } from "../../../src/base/index.js";
import { type Client, type ClientError, connect, open } from "../../../src/open/index.js";
import { ClusterKinds } from "../../../src/tools/import_export/index.js";
import { PATIENT } from "../../support/client/cluster.js";
import { runCtl } from "../../support/client/ctl.js";
import { eventually } from "../../support/eventually.js";
import { SMALL } from "../../support/open/owner.js";
import { Rutile } from "../../support/process/rutile.js";
import { startRutile } from "../../support/process/rutile_process.js";
import { tmpDir } from "../../support/tmp.js";

test("a full store refuses open, connect and ctl with the reason, and serves again when it has room", async () => {
  const server = await startRutile({ config: "[limits]\nconnections-max = 4\n" });
  const url = `rutile://${server.ready.pd}?connectTimeoutMs=300000`;
  const clients: Client[] = [];
  const refusalOf = async (begin: (url: string) => Promise<Client>): Promise<ClientError> => {
    try {
      for (;;) clients.push(await begin(url));
    } catch (error) {
      return error as ClientError;
    }
  };
  try {
    for (const begin of [open, connect]) {
      const { code, message } = await refusalOf(begin);
      assert.is(code, "RUTILE:Client:TooManyConnections", message);
      assert.match(message, /store \d+ at .*limit of connections.*limits\.connections-max/);
    }
    assert.match((await runCtl("--pd", server.ready.pd, "get", "k")).error, "TooManyConnections");
    for (const client of clients.splice(1)) await client.close();
    await clients[0]?.put("k", "v");
    clients.push(await eventually("there is room", () => open(url).catch(() => undefined)));
  } finally {
    for (const client of clients) await client.close();
    await server.stop();
  }
});

test("a write that a full store has refused is known not to have happened, and no export guesses", async () => {
  const config = "[limits]\nconnections-max = 2\n[storage]\napi-version = 2\nenable-ttl = true\n";
  const server = await startRutile({ config });
  const url = `rutile://${server.ready.pd}`;
  const clients = [await open(url, PATIENT), await open(url, PATIENT)];
  const late = await open(url, {
    apiVersion: "V2",
    timeoutMs: 300_000,
    retryBudgetMs: 1500,
    connectTimeoutMs: 300_000,
  });
  try {
    // The calls begin at different times, so some of them meet a connection that the store is closing.
    const outcomes = Array.from({ length: 200 }, async (_, at) => {
      await sleep(5 * at);
      return late.put(`k${at}`, "v").catch(({ code }: ClientError) => code);
    });
    const kinds = await ClusterKinds.of({ pdEndpoints: [server.ready.pd], apiVersion: "V2" });
    assert.match(`${await kinds.hasKeys({}, true).catch(errorMessage)}`, "limit of connections");
    for (const code of await Promise.all(outcomes)) assert.match(`${code}`, /Unavailable$/);
  } finally {
    for (const client of [late, ...clients]) await client.close();
    await server.stop();
  }
});

test("ctl on a directory whose owner is full is told the reason", async () => {
  const dir = tmpDir("full");
  const db = await open(dir, { config: { ...SMALL, "limits.connections-max": 1 } });
  const watcher = new Rutile(["ctl", "--data-dir", dir, "--timeout", "300", "watch", "k"], { isServer: false });
  try {
    await eventually("the watch has begun", () => watcher.stderr.includes("watching"));
    assert.match((await runCtl("--data-dir", dir, "get", "k")).error, "TooManyConnections");
  } finally {
    await watcher.kill();
    await db.close();
  }
});

test.run();
