/**
 * A writer is killed with -9 at random, again and again on one directory: nothing that was
 * acknowledged as synced is lost, no batch is half there, and what is there is a prefix.
 * @full
 * @variants RUTILE_ENGINE=rocksdb,librocksdb
 */
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { bindingOfEnvironment, bindingPresent, openDiskEngine } from "../../support/engine/harness.js";
import { checkSequence, lastSequence } from "../../support/engine/kill_sequence.js";
import { startEngine } from "../../support/engine/process.js";
import { testPrng } from "../../support/seeds.js";
import { tmpDir } from "../../support/tmp.js";

const KILLS = 25;
const ACKS_BEFORE_KILL_MAX = 60;

const binding = bindingOfEnvironment();
const prng = testPrng(Date.now());
const path = join(tmpDir("kill"), "db");

/** Kills a writer after a random number of acknowledgements; returns the last one it gave. */
async function killOnce(): Promise<number> {
  const acksBeforeKill = 1 + prng.below(ACKS_BEFORE_KILL_MAX);
  let acks = 0;
  let lastAck = 0;
  const writer = startEngine(binding, ["writer", path]);
  writer.onLine = (line) => {
    lastAck = Number(/^ack (\d+)$/.exec(line)?.[1]);
    acks++;
    if (acks === acksBeforeKill) writer.child.kill("SIGKILL");
  };
  const { signal } = await writer.exited;
  assert.is(signal, "SIGKILL", writer.stderr);
  return lastAck;
}

async function check(lastAck: number): Promise<number> {
  const engine = await openDiskEngine(binding, path);
  const snapshot = engine.snapshot();
  checkSequence(snapshot);
  const last = lastSequence(snapshot);
  snapshot.close();
  await engine.close();
  assert.ok(last >= lastAck, `batch ${lastAck} was acknowledged, the last one there is ${last}`);
  return last;
}

if (bindingPresent(binding)) {
  test(`${KILLS} kills lose nothing that was acknowledged`, async () => {
    let last = 0;
    for (let round = 0; round < KILLS; round++) {
      const now = await check(await killOnce());
      assert.ok(now > last, `round ${round} wrote`);
      last = now;
    }
  });
} else {
  test.skip("the library is missing", () => {});
}

test.run();
