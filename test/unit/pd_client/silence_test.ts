/** How soon a client notices a frozen server, in simulated time. It is a part of every failover. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Prng } from "../../../src/base/index.js";
import { type Line, Silence } from "../../../src/pd_client/index.js";
import { SimHost } from "../../sim/machine/host.js";
import { SimLoop } from "../../sim/machine/loop.js";
import { useVirtualTimers } from "../../sim/machine/timers.js";

/** Returns when a server counts as silent that sends its last byte at `lastByteMs`. */
async function silentAtMs(awaited: "answer" | "stream", lastByteMs: number): Promise<number> {
  const loop = new SimLoop();
  const host = new SimHost("client", loop, new Prng(1n));
  const line = {
    channel: () => ({ makeUnaryRequest: () => ({ cancel() {} }) }),
    get bytesRead() {
      return Math.min(loop.nowUs / 1000, lastByteMs);
    },
  };
  let atMs = Infinity;
  const onSilent = (): void => {
    atMs = Math.min(atMs, loop.nowUs / 1000);
  };
  const silence = new Silence([line as unknown as Line], { awaited: () => awaited, onSilent });
  host.start();
  host.afterUs(0, () => silence.wake());
  const restoreTimers = useVirtualTimers(loop);
  await loop.run(30e6, () => undefined).finally(restoreTimers);
  return atMs;
}

for (const [awaited, maxMs] of [
  ["answer", 1500],
  ["stream", 2000],
] as const) {
  test(`a server whose ${awaited} is awaited counts as silent 1000 to ${maxMs} ms after its last byte`, async () => {
    for (const lastByteMs of [0, 5100]) {
      const quietMs = (await silentAtMs(awaited, lastByteMs)) - lastByteMs;
      assert.ok(quietMs >= 1000 && quietMs <= maxMs, `${quietMs} ms`);
    }
  });
}

test.run();
