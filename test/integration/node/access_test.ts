/**
 * Access rules in a running node: raw and transactional clients, PD, HTTP, and a token.
 * @full
 */

import { createHash } from "node:crypto";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { TikvError } from "../../../src/base/index.js";
import { type Client, connect, type TlsOptions } from "../../../src/client/index.js";
import { onPdFailure } from "../../../src/client/region/locator.js";
import { open } from "../../../src/open/index.js";
import { askHttp } from "../../../src/rpc/tls/index.js";
import { clientTls, TestAuthority } from "../../support/certificates.js";
import { runCtl } from "../../support/client/ctl.js";
import { eventually } from "../../support/eventually.js";
import { type RutileProcess, startRutile } from "../../support/process/rutile_process.js";

const authority = new TestAuthority();
const server = authority.issue("server");
const [app, reader, stranger, ops] = ["app", "reader", "stranger", "ops"].map((name) => authority.issue(name)) as [
  TlsOptions,
  TlsOptions,
  TlsOptions,
  TlsOptions,
];
const TOKEN = "correct horse";
const CONFIG = `[security]
ca-path = "${server.ca}"
cert-path = "${server.cert}"
key-path = "${server.key}"

[[security.access-rules]]
name = "app"
prefix = "app/"
allow = "write"

[[security.access-rules]]
name = "reader"
prefix = "app/"
allow = "read"

[[security.access-rules]]
name = "ops"
prefix = ""
allow = "admin"

[[security.access-rules]]
token-sha256 = "${createHash("sha256").update(TOKEN.replace(" ", "-")).digest("hex")}"
prefix = "token/"
allow = "write"
`;

let node: RutileProcess;

async function raw<T>(tls: TlsOptions, work: (client: Client) => Promise<T>, batchCommands = true) {
  const options = { pdEndpoints: [node.ready.pd], tls, batchCommands, timeoutMs: 20_000 };
  const client = await connect(options);
  try {
    return await work(client);
  } finally {
    await client.close();
  }
}

const refused = async (work: Promise<unknown>): Promise<string> =>
  work.then(
    () => "",
    (error: Error) => error.message,
  );

test("a connected client waits while discovery is denied", async () => {
  const message = 'permission denied: no access rule names the certificate "app"';
  const waits: string[] = [];
  const op = { wait: async (_: string, reason: string) => void waits.push(reason) };
  await onPdFailure(op as never, { kind: "unavailable", message });
  assert.equal(waits, [message]);
});

test("rules hold for each key, in batches and single calls", async () => {
  node = await startRutile({ config: CONFIG });
  for (const batch of [true, false]) {
    await raw(
      app,
      async (client) => {
        await client.put("app/a", "1");
        // Both leave in one message: one is refused, the other goes on.
        const [bad, good] = await Promise.all([refused(client.put("other", "1")), client.get("app/a")]);
        assert.match(bad, /the certificate "app" lacks the right "write" for the key "other"; /);
        assert.is(Buffer.from(good ?? []).toString(), "1");
        assert.match(await refused(client.get("other")), /lacks the right "read"/);
        assert.match(await refused(client.get("missing")), /lacks the right "read"/);
        const pairs = [];
        for await (const pair of client.scan({ prefix: "app/" })) pairs.push(pair);
        assert.is(pairs.length, 1);
        const all = async (): Promise<void> => {
          for await (const _ of client.scan({})) assert.unreachable("read a key");
        };
        assert.match(await refused(all()), /lacks the right "read"/);
      },
      batch,
    );
  }
  await raw(reader, async (client) => {
    assert.is(Buffer.from((await client.get("app/a")) ?? []).toString(), "1");
    assert.match(await refused(client.delete("app/a")), /"reader" lacks the right "write"/);
  });
  const denial = await raw(stranger, (client) => client.get("app/a")).catch((error: unknown) => error);
  assert.ok(denial instanceof TikvError);
  assert.is(denial.code, "RUTILE:Client:Refused");
  assert.match(denial.message, /no access rule names the certificate "stranger"; add one to security.access-rules/);
  await raw({ ...stranger, token: TOKEN.replace(" ", "-") }, (client) => client.put("token/a", "1"));
});

test("transactions stay inside of the prefix", async () => {
  const client = await connect({
    pdEndpoints: [node.ready.pd],
    tls: app,
    timeoutMs: 20_000,
  });
  await client.transaction(async (txn) => {
    await txn.put("app/t", "1");
    await txn.put("app/u", "1");
  });
  const other = client.transaction(async (txn) => txn.put("other", "1"));
  assert.match(await refused(other), /lacks the right "write"/);
  await client.close();
});

test("changes of the cluster and pages with keys need more", async () => {
  const flags = (files: TlsOptions): string[] => [
    "--cacert",
    files.ca ?? "",
    "--cert",
    files.cert ?? "",
    "--key",
    files.key ?? "",
  ];
  const ctl = (files: TlsOptions, ...args: string[]) => runCtl("--pd", node.ready.pd, ...flags(files), ...args);
  assert.is((await ctl(app, "stores")).code, 0);
  assert.match((await ctl(app, "config", "show")).error, /"app" lacks the right "read" for all keys/);
  assert.is((await ctl(ops, "config", "show")).code, 0);
  assert.is((await ctl(ops, "put", "other", "1")).out, "ok");
  const { status } = node.ready;
  const page = (path: string, files: TlsOptions) => askHttp(status, path, {}, clientTls(files));
  assert.is((await page("/metrics", { ca: server.ca })).status, 200);
  for (const path of ["/live", "/status", "/ready"]) {
    await eventually(path, async () => (await page(path, { ca: server.ca })).status === 200);
  }
  for (const path of ["/live", "/ready", "/health", "/version", "/pd/api/v2/ready"]) {
    assert.is((await askHttp(node.ready.pd, path, {}, clientTls(app))).status, 200, path);
  }
  assert.is((await page("/region/2", { ca: server.ca })).status, 403);
  assert.match((await page("/region/2", app)).text, /"app" lacks the right "read"/);
  assert.is((await page("/region/2", ops)).status, 200);
  const shown = JSON.parse((await page("/config", ops)).text).security["access-rules"];
  assert.equal(shown[3], { token: "…", prefix: "0x746f6b656e2f", allow: "write" });
  assert.is(await node.stop(), 0);
});

test("a write is refused, and not undetermined, after a restart without the client's rule", async () => {
  node = await startRutile({ config: CONFIG });
  const { data_dir: dataDir, pd, store } = node.ready;
  await using db = await open(`rutile://${pd}`, { tls: app, timeoutMs: 20_000 });
  await db.put("app/a", "1");
  await node.stop();
  const args = ["start", "--addr", store, "--pd-addr", pd, "--status-addr", "127.0.0.1:0"];
  node = await startRutile({ config: CONFIG.replace('name = "app"', 'name = "other"'), dataDir, args });
  const error = await db.put("app/a", "2").catch((thrown) => thrown);
  await node.stop();
  assert.is(error.code, "RUTILE:Client:Refused", error.message);
});

test.run();
