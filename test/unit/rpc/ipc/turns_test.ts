/** The patience of a process that waits for a directory. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { err, TikvError } from "../../../../src/base/index.js";
import { startAwakeTimer } from "../../../../src/base/timers/index.js";
import { SINCE_THE_WAIT, visitOrOwn } from "../../../../src/rpc/ipc/index.js";

/** The first opening outlasts the patience and meets a lock; the second succeeds. */
function afterLongOpening(ending: string): Promise<string> {
  let tries = 0;
  const own = async (): Promise<string> => {
    if (tries++ > 0) return "owned";
    await new Promise<void>((resolve) => startAwakeTimer(resolve, 100));
    throw new TikvError("RUTILE:Engine:Locked", `d is open in process 7${ending}`);
  };
  const ways = { visit: async () => err("is starting"), own, known: undefined };
  return visitOrOwn("d", ways, { patienceMs: 1, signal: undefined, advice: "wait" }).catch(String);
}

test("the wait for a restore does not use up the patience with the owner that follows it", async () => {
  assert.is(await afterLongOpening(SINCE_THE_WAIT), "owned");
  assert.match(await afterLongOpening(""), "is open in process 7, which is starting");
});

test.run();
