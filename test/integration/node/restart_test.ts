/**
 * What a supervisor sees when it starts a directory again: its own key mode, and exit 0 after a removal.
 * @full
 */
import { join } from "node:path";
import { suite } from "uvu";
import * as assert from "uvu/assert";
import { connect } from "../../../src/client/index.js";
import { eventually } from "../../support/eventually.js";
import { ANY_PORTS, ANY_STORE_PORTS, Rutile } from "../../support/process/rutile.js";
import { tmpDir } from "../../support/tmp.js";

const test = suite("restart");

const LIMIT_MS = 60_000;
const OPTIONS = { connectTimeoutMs: LIMIT_MS };

async function keyModeAt(status: string | null): Promise<unknown[]> {
  const { storage } = JSON.parse(await (await fetch(`http://${status}/config`)).text());
  return [storage["api-version"], storage["enable-ttl"]];
}

test("up, store and start keep the mode of a directory, and up gives it to a new store", async () => {
  const dir = tmpDir("mode");
  const up = (...flags: string[]): Rutile =>
    new Rutile(["up", "--base-port", "0", ...flags], {
      // The members get their own directories and addresses all the same.
      env: { RUTILE_DATA_DIR: dir, RUTILE_SERVER_ADVERTISE_ADDR: "127.0.0.1:1" },
    });
  const first = up("--stores", "1", "--api-version", "2");
  const writer = await connect((await first.ready()).pd as string, OPTIONS);
  await writer.put("k", "v", { ttlSeconds: 3600 });
  await writer.close();
  assert.is((await first.stop()).code, 0);

  // There is no PD: a contradiction does not wait for one.
  const store = join(dir, "store-1");
  const flags = ["--data-dir", store, "--pd-endpoints", "127.0.0.1:1", ...ANY_STORE_PORTS];
  const wrong = new Rutile(["store", "--api-version", "1", "-L", "error", ...flags]);
  assert.is((await wrong.exited).code, 1);
  assert.match(wrong.stderr, /^rutile: .* key mode V2 \(--api-version 2\), but .* asks for V1 /);

  const env = { RUTILE_DATA_DIR: dir, RUTILE_STORAGE_DATA_DIR: store };
  const alone = new Rutile(["start", ...ANY_PORTS], { env });
  const reader = await connect((await alone.ready()).pd as string, OPTIONS);
  assert.equal([reader.apiVersion, await reader.text.get("k")], ["V2", "v"]);
  await reader.close();
  await alone.printed("keys      V2");
  assert.is((await alone.stop()).code, 0);

  const grown = up("--stores", "2");
  const { stores } = (await grown.ready()) as unknown as { stores: { status: string }[] };
  for (const { status } of stores) assert.equal(await keyModeAt(status), [2, true]);
  assert.is((await grown.stop()).code, 0);
});

test("a store that is removed exits 0, and again at each later start", async () => {
  const env = {
    RUTILE_REPLICATION_MAX_REPLICAS: "1",
    RUTILE_SCHEDULE_REGION_SCHEDULE_LIMIT: "0",
    RUTILE_RAFTSTORE_PD_STORE_HEARTBEAT_TICK_INTERVAL: "100ms",
  };
  const cluster = new Rutile(["start", "--memory", ...ANY_PORTS], { env });
  const pd = (await cluster.ready()).pd as string;
  const args = ["store", "--pd-endpoints", pd, "--data-dir", tmpDir("removed"), ...ANY_STORE_PORTS];
  const store = new Rutile(args, { env });
  const address = (await store.ready()).store;
  const { stores } = (await (await fetch(`http://${pd}/pd/api/v1/stores`)).json()) as {
    stores: { store: { id: number; address: string } }[];
  };
  const id = stores.find((each) => each.store.address === address)?.store.id;
  await eventually("PD takes the removal", async () => {
    return (await fetch(`http://${pd}/pd/api/v1/store/${id}`, { method: "DELETE" })).ok;
  });
  for (const run of [() => store, () => new Rutile(args, { env })]) {
    const removed = run();
    assert.is((await removed.exited).code, 0, removed.stderr);
    assert.match(removed.stderrLines.at(-1) as string, /^rutile: this store was removed .*tombstone/);
  }
  assert.is((await cluster.stop()).code, 0);
});

test.run();
