/** Lets time pass at once for a cluster on a held clock. */
import { tsPhysical } from "../../../src/format/codec/index.js";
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
  await eventually("PD follows the clock", async () => tsPhysical(await client.timestamp()) >= wantedMs);
}

/** Lets the time of the PD at this address leap an hour ahead of the clock. */
export async function passHour(pd: string, client: { timestamp(): Promise<bigint> }): Promise<void> {
  const body = JSON.stringify({ tso: `${(await client.timestamp()) + (3_600_000n << 18n)}` });
  const answer = await fetch(`http://${pd}/pd/api/v1/admin/reset-ts`, { method: "POST", body });
  if (!answer.ok) throw new Error(await answer.text());
}
