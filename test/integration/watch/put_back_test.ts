/**
 * Watches that run while their server's disk is put back to an earlier state.
 * @full
 */
import { cpSync, rmSync } from "node:fs";
import { join } from "node:path";
import { inspect } from "node:util";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { connect, type Watch, WatchTooOldError } from "../../../src/client/index.js";
import { open } from "../../../src/open/index.js";
import { PATIENT } from "../../support/client/cluster.js";
import { ANY_PORTS, anyPortsWith, Rutile } from "../../support/process/rutile.js";
import { tmpDir } from "../../support/tmp.js";
import { take } from "../../support/watch/changes.js";

async function endsAsLost(watch: Watch<unknown, unknown>): Promise<void> {
  const end = await take(watch, 1).catch((error: unknown) => error);
  assert.instance(end, WatchTooOldError, inspect(end));
  assert.match(`${end}`, "reverted to an earlier state");
}

/** After a kill, PD's timestamps go on from those that it has reserved, so with many they fall back with the disk. */
async function putBack(timestampsFallBack: boolean): Promise<void> {
  const options = { env: { RUTILE_TSO_SAVE_INTERVAL: timestampsFallBack ? "5m" : "100ms" } };
  const [dir, copy] = [join(tmpDir("put_back"), "data"), join(tmpDir("put_back"), "copy")];
  const flags = ["start", "--api-version", "2", "--data-dir", dir];
  let server = new Rutile([...flags, ...ANY_PORTS], options);
  const ready = await server.ready();
  const [pd, store] = [`${ready.pd}`, `${ready.store}`];
  const restart = async (between: () => void): Promise<void> => {
    await server.kill();
    between();
    server = new Rutile([...flags, ...anyPortsWith("--pd-addr", pd, "--addr", store)], options);
    await server.ready();
  };
  const db = (await open(`rutile://${pd}`, PATIENT)).text;
  const raw = (await connect([pd], PATIENT)).text;
  try {
    const watches = [...["put", "deleted"].map((prefix) => db.watch({ prefix })), raw.watch({})];
    const untouched = db.watch({ prefix: "untouched" });
    await Promise.all([...watches, untouched].map(({ ready }) => ready));
    for (const key of ["put", "deleted", "untouched"]) await db.put(key, "old");
    await raw.put("raw", "old");
    for (const watch of [...watches, untouched]) await take(watch, 1);
    await restart(() => cpSync(dir, copy, { recursive: true, filter: (it) => !/\.sock$/.test(it) }));

    await Promise.all([db.put("put", "new"), db.delete("deleted"), raw.put("raw", "new")]);
    for (const watch of watches) await take(watch, 1);
    // It has had the value only from its first read.
    const initial = db.watch({ prefix: "put", initial: true });
    await take(initial, 1);
    await restart(() => {
      rmSync(dir, { recursive: true });
      cpSync(copy, dir, { recursive: true });
    });

    for (const watch of [...watches, initial]) await endsAsLost(watch);
    if (timestampsFallBack) return;
    await db.put("untouched", "later");
    assert.is((await take(untouched, 1))[0]?.value, "later");
    assert.is((await take(db.watch({ prefix: "put", initial: true }), 1))[0]?.value, "old");
  } finally {
    await Promise.all([db.close(), raw.close()]);
    await server.kill();
  }
}

test("a watch ends if the store has lost what it had, and goes on if not", () => putBack(false));
test("it ends with the same error if PD's timestamps have fallen back", () => putBack(true));

test.run();
