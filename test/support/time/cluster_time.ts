/** Lets time pass at once for a cluster that runs in this process. */
import { tsPhysical } from "../../../src/codec/index.js";
import { eventually } from "../eventually.js";

const realNow = Date.now;
let aheadMs = 0;

/** Moves the wall clock of this process on, and waits until PD's timestamps have followed. */
export async function passSeconds(
  client: { timestamp(): Promise<bigint> },
  seconds: number,
): Promise<void> {
  const wantedMs = tsPhysical(await client.timestamp()) + BigInt(seconds * 1000);
  aheadMs += seconds * 1000;
  Date.now = () => realNow() + aheadMs;
  await eventually(
    "PD follows the clock",
    async () => tsPhysical(await client.timestamp()) >= wantedMs,
  );
}
