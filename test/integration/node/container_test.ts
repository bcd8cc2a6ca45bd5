/**
 * What a container does to a process: ports with other numbers outside, few open files, little memory.
 */
import { once } from "node:events";
import { type ClientHttp2Session, connect as connectHttp2 } from "node:http2";
import { connect as connectTcp } from "node:net";
import { suite } from "uvu";
import * as assert from "uvu/assert";
import { connect } from "../../../src/client/index.js";
import { askHttp, socketAddress } from "../../../src/rpc/tls/index.js";
import { clientTls, TestAuthority } from "../../support/certificates.js";
import { eventually } from "../../support/eventually.js";
import { Cable } from "../../support/net/cable.js";
import { ANY_PORTS, Rutile } from "../../support/process/rutile.js";
import { tmpDir } from "../../support/tmp.js";

const test = suite("container");

const LIMIT_MS = 60_000;

for (const files of [undefined, new TestAuthority().issue("server")]) {
  test(`behind mapped ports${files ? ", with TLS" : ""}: store, GC and page need no outer port`, async () => {
    // The ports outside the container close every connection until they are aimed at the inner ports.
    const [pd, store, status] = [await Cable.to(), await Cable.to(), await Cable.to()];
    const env = {
      RUTILE_ADVERTISE_CLIENT_URLS: pd.address,
      RUTILE_SERVER_ADVERTISE_ADDR: store.address,
      RUTILE_SERVER_ADVERTISE_STATUS_ADDR: status.address,
      RUTILE_GC_RUN_INTERVAL: "100ms",
      RUTILE_GC_LIFE_TIME: "100ms",
      RUTILE_SECURITY_CA_PATH: files?.ca ?? "",
      RUTILE_SECURITY_CERT_PATH: files?.cert ?? "",
      RUTILE_SECURITY_KEY_PATH: files?.key ?? "",
    };
    const rutile = new Rutile(["start", "--memory", "--api-version", "2", ...ANY_PORTS], { env });
    try {
      const ready = await rutile.ready();
      await rutile.printed(`--pd-endpoints ${pd.address}`);
      const ask = (path: string) => askHttp(ready.pd as string, path, {}, files && clientTls(files));
      await eventually("the page reads keys", async () => {
        return (await ask("/dashboard/api/keys?kind=raw")).ok;
      });
      assert.ok((await ask("/dashboard/api/overview")).ok);
      await eventually("a round of GC", async () =>
        /"gc_safe_point": ?"?[1-9]/.test((await ask("/pd/api/v1/gc/safepoint")).text),
      );
      assert.equal([pd.opened, store.opened, status.opened], [0, 0, 0]);

      pd.aim(ready.pd as string);
      store.aim(ready.listen as string);
      const client = await connect({
        pdEndpoints: [pd.address],
        tls: files,
        connectTimeoutMs: LIMIT_MS,
      });
      await client.put("k", "v");
      assert.is(await client.text.get("k"), "v");
      await client.close();
    } finally {
      await rutile.kill();
      for (const cable of [pd, store, status]) cable.close();
    }
  });
}

const withFiles = (limit: number): string[] => ["sh", "-c", `ulimit -n ${limit}; exec "$@"`, "sh"];

test("idle connections on all ports leave files for the engine, and room for a new client", async () => {
  const limit = 256;
  const env = { RUTILE_ROCKSDB_DEFAULTCF_WRITE_BUFFER_SIZE: "64KiB" };
  const args = ["start", "--data-dir", tmpDir("files"), ...ANY_PORTS];
  const rutile = new Rutile(args, { env, under: withFiles(limit) });
  const sessions: ClientHttp2Session[] = [];
  try {
    const { pd, status, store } = await rutile.ready();
    const options = { connectTimeoutMs: LIMIT_MS };
    const early = await connect(pd as string, options);
    await early.put("first", "v");
    for (const address of [store, pd]) {
      const flood = Array.from({ length: limit }, () => connectHttp2(`http://${address}`));
      sessions.push(...flood);
      const answers = flood.map(
        (session) => new Promise((done) => session.on("remoteSettings", done).on("close", done).on("error", done)),
      );
      await Promise.all(answers);
    }
    const silent = Array.from({ length: limit }, () => connectTcp(socketAddress(status as string)));
    await Promise.any(silent.map((socket) => once(socket.on("error", () => {}).resume(), "close")));
    for (let i = 0; i < 8; i++) await early.put(`k${i}`, Buffer.alloc(100_000, i));
    const late = await connect(pd as string, options);
    assert.is(await late.text.get("first"), "v");
    assert.ok((await askHttp(status as string, "/live", {}, undefined)).ok);
    assert.match(rutile.stderr, "connection closed: the open-file limit is too low");
    await Promise.all([early.close(), late.close()]);
    for (const each of [...silent, ...sessions]) each.destroy();
    assert.is((await rutile.stop()).code, 0, rutile.stderr);
  } finally {
    for (const session of sessions) session.destroy();
    await rutile.kill();
  }
});

test("a limit of open files that leaves no room for connections is refused", async () => {
  const rutile = new Rutile(["start", "--memory", ...ANY_PORTS], { under: withFiles(128) });
  assert.is((await rutile.exited).code, 1);
  assert.match(rutile.stderr, /^rutile: this process may open 128 files, .* ulimit -n/);
});

test("a store sizes its caches by the memory that it may use; its JSON log has ISO times", async () => {
  const nodeFlags = ["--import", "data:text/javascript,process.constrainedMemory = () => 2 ** 29"];
  const env = { RUTILE_LOG_FORMAT: "json", RUTILE_LOG_LEVEL: "info" };
  const rutile = new Rutile(["start", "--memory", ...ANY_PORTS], { env, nodeFlags });
  try {
    const { status } = await rutile.ready();
    const config = JSON.parse((await askHttp(status as string, "/config", {}, undefined)).text);
    assert.is(config.storage["block-cache"].capacity, "32MiB");
    assert.is(config["in-memory-engine"].capacity, "64MiB");
    assert.is(config.rocksdb.defaultcf["write-buffer-size"], "16MiB");
    const { time } = JSON.parse(rutile.stderrLines[0] as string);
    assert.is(new Date(time).toISOString(), time);
  } finally {
    await rutile.kill();
  }
});

test.run();
