/** The key mode in which a directory with data starts, for every combination of the two keys. */
import { suite } from "uvu";
import * as assert from "uvu/assert";
import { keyModeName, loadConfig } from "../../../src/base/config/index.js";
import { NULL_LOGGER, utf8 } from "../../../src/base/index.js";
import { openMemoryEngine } from "../../../src/engine/index.js";
import { API_VERSION } from "../../../src/format/codec/index.js";
import { inKeyModeOf } from "../../../src/node/key_mode.js";
import { bootstrapStore } from "../../../src/store/raftstore/bootstrap.js";

const test = suite("key mode");

/** Returns the mode of the start, or the text of its refusal. */
async function start(own: keyof typeof API_VERSION, version: string, ttl: string): Promise<string> {
  const engine = openMemoryEngine(() => {});
  await bootstrapStore(engine, { clusterId: 1n, storeId: 1, apiVersion: API_VERSION[own] });
  const batch = engine.newWriteBatch();
  batch.put("default", utf8("ztest"), utf8("v"));
  await engine.write(batch, { sync: true });
  const variables = { RUTILE_STORAGE_API_VERSION: version, RUTILE_STORAGE_ENABLE_TTL: ttl };
  const loaded = loadConfig("store", undefined, [], variables);
  if (!loaded.ok) throw new Error("the keys are valid");
  try {
    return keyModeName(inKeyModeOf(engine, loaded.config.values, loaded.config.given, NULL_LOGGER));
  } catch (error) {
    return (error as Error).message;
  }
}

test("what is not given comes from the directory; what contradicts it is refused", async () => {
  for (const [version, ttl, ...accepted] of [
    ["", "", "V1", "V1TTL", "V2"],
    ["1", "", "V1", "V1TTL"],
    ["2", "", "V2"],
    ["", "true", "V1TTL", "V2"],
    ["", "false", "V1"],
    ["1", "true", "V1TTL"],
    ["1", "false", "V1"],
    ["2", "true", "V2"],
  ] as [string, string, ...string[]][]) {
    for (const own of ["V1", "V1TTL", "V2"] as const) {
      const expected = accepted.includes(own) ? `^${own}$` : "^the data directory is in key mode";
      assert.match(await start(own, version, ttl), new RegExp(expected), `${own} ${version} ${ttl}`);
    }
  }
});

test("a refusal names both modes and their flags", async () => {
  assert.match(
    await start("V1TTL", "2", ""),
    "is in key mode V1 with TTL (--api-version 1 --ttl), but this start asks for V2 (--api-version 2); omit",
  );
});

test.run();
