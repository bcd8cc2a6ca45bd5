/** A timestamp is greater than all that clients had got before it was asked for, whichever PD gave them. */
import type { PdReply } from "../../../src/format/region/index.js";
import { CheckFailed } from "../cluster/view.js";

export class Timestamps {
  /** The greatest that a client has got. */
  newest = 0n;

  constructor(private readonly fail: (error: Error) => void) {}

  async watch(ask: () => Promise<PdReply<bigint>>): Promise<PdReply<bigint>> {
    const before = this.newest;
    const reply = await ask();
    if (!reply.ok) return reply;
    if (reply.value <= before) {
      this.fail(new CheckFailed("timestamps", `PD gives ${reply.value} after ${before}`));
    }
    if (reply.value > this.newest) this.newest = reply.value;
    return reply;
  }
}
