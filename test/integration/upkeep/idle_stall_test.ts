/** The disk of an idle server hangs. Calls then wait for PD's save, and no write reaches the store. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { connect } from "../../../src/client/index.js";
import { canShimSyncs, SyncShim } from "../../support/engine/sync_shim.js";
import { eventually } from "../../support/eventually.js";
import { ANY_PORTS, Rutile } from "../../support/process/rutile.js";
import { requires } from "../../support/requires.js";
import { tmpDir } from "../../support/tmp.js";

const SAVE_INTERVAL_MS = 100;
/** The ticks are so short that the store's only Region soon hibernates, and its ticker stops. */
const CONFIG = `tso-save-interval = "${SAVE_INTERVAL_MS}ms"
[raftstore]
disk-stall-timeout = "1s"
raft-base-tick-interval = "50ms"
raft-store-max-leader-lease = "400ms"
split-region-check-tick-interval = "100ms"`;

test("an idle server reports a stalled disk once a call waits, and recovers", async () => {
  const [disk, config] = [new SyncShim(), join(tmpDir("config"), "toml")];
  writeFileSync(config, CONFIG);
  const rutile = new Rutile(["start", "--data-dir", tmpDir("data"), "--config", config, ...ANY_PORTS], {
    env: disk.env,
  });
  const { pd, status } = await rutile.ready();
  const page = async (path: string): Promise<string> => {
    const answer = await fetch(`http://${status}${path}`);
    return `${answer.status} ${await answer.text()}`;
  };
  const db = await connect(pd as string);
  // A raw write would need no timestamp.
  const put = (value: string) => db.transaction((txn) => txn.put("k", value));
  await put("old");
  const asleep = /^tikv_raftstore_hibernated_peer_state\{.*"hibernated".* 1$/m;
  await eventually("its Region hibernates", async () => asleep.test(await page("/metrics")));
  const sleptMs = performance.now();
  await eventually("PD's window has ended", () => performance.now() - sleptMs > 5 * SAVE_INTERVAL_MS);

  disk.hang();
  const writing = put("new");
  try {
    await eventually("it is not ready", async () => /^503 .*stalled/.test(await page("/ready")));
    assert.match(await page("/metrics"), /^rutile_raftstore_disk_stalled 1$/m);
  } finally {
    // Otherwise the server could not stop.
    disk.heal();
  }
  await writing;
  await eventually("it is ready", async () => (await page("/ready")).startsWith("200"));
  assert.is(await db.text.transaction((txn) => txn.get("k")), "new");
  await db.close();
  assert.equal(await rutile.stop(), { code: 0, signal: null });
});

if (requires("a C compiler on Linux", canShimSyncs)) test.run();
