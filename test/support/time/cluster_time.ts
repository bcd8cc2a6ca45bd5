/** Lets time pass at once for a cluster on a held clock. */
import { tsPhysical } from "../../../src/codec/index.js";
import { eventually } from "../eventually.js";
import type { HeldClock } from "./held_clock.js";

/** Moves the clock on, and waits until PD's timestamps have followed. */
export async function passSeconds(
  clock: HeldClock,
  client: { timestamp(): Promise<bigint> },
  seconds: number,
): Promise<void> {
  // PD's timestamps may be ahead of its clock.
  const wantedMs = tsPhysical(await client.timestamp()) + BigInt(seconds * 1000);
  clock.advance(Number(wantedMs) - clock.nowMs());
  await eventually(
    "PD follows the clock",
    async () => tsPhysical(await client.timestamp()) >= wantedMs,
  );
}
