/**
 * A long link between a client and a server of this process, in virtual time. It holds all bytes until
 * both ends have nothing more to send, and then passes them on: that is half a round trip. While it is
 * open, performance.now() moves only with these steps, so the machine's speed changes no count.
 * A test file that uses it needs a process of its own.
 */
import type { Socket } from "node:net";
import { setTimeout as sleep, setImmediate as turn } from "node:timers/promises";
import { Cable, type Direction } from "./cable.js";

export const ROUND_TRIP_MS = 50;
const QUIET_TURNS = 40;
const realNow = performance.now.bind(performance);

/** One direction of a connection. */
interface Lane {
  readonly to: Socket;
  readonly held: Buffer[];
}

export interface Passage {
  readonly roundTrips: number;
  /** Most bytes that were on their way in one direction of a connection. */
  readonly bytesInFlight: number;
}

export class SteppedLink extends Cable {
  bytesPerSecond = Number.POSITIVE_INFINITY;
  private readonly lanes: Lane[] = [];
  private nowMs = performance.now();
  private quietTurns = 0;

  static async open(targetPort: number): Promise<SteppedLink> {
    const link = await new SteppedLink().listen(`127.0.0.1:${targetPort}`);
    performance.now = () => link.nowMs;
    return link;
  }

  /** Passes bytes until `work` is done. */
  async carry(work: Promise<unknown>): Promise<Passage> {
    let isDone = false;
    void Promise.allSettled([work]).then(() => {
      isDone = true;
    });
    let [steps, bytesInFlight] = [0, 0];
    for (await this.quiet(); !isDone; await this.quiet()) {
      const bytes = Math.max(0, ...this.lanes.map((lane) => this.pass(lane)));
      if (bytes === 0) continue;
      bytesInFlight = Math.max(bytesInFlight, bytes);
      this.nowMs += ROUND_TRIP_MS / 2;
      steps++;
    }
    await work;
    return { roundTrips: steps / 2, bytesInFlight };
  }

  override close(): void {
    // The steps may have run ahead of real time, and a monotonic clock never goes back.
    const aheadMs = Math.max(0, this.nowMs - realNow());
    performance.now = () => realNow() + aheadMs;
    super.close();
  }

  protected override forward(from: Socket, to: Socket): Direction {
    const held: Buffer[] = [];
    this.lanes.push({ to, held });
    from.on("data", (bytes: Buffer) => {
      held.push(bytes);
      this.quietTurns = 0;
    });
    return { isCut: false };
  }

  private async quiet(): Promise<void> {
    for (this.quietTurns = 0; this.quietTurns < QUIET_TURNS; this.quietTurns++) {
      await (this.quietTurns === QUIET_TURNS / 2 ? sleep(1) : turn());
      if (this.lanes.some(({ to }) => to.writable && to.writableLength > 0)) this.quietTurns = 0;
    }
  }

  /** Passes what the link carries in a step; returns how many bytes it held. */
  private pass({ held, to }: Lane): number {
    const bytes = Buffer.concat(held.splice(0));
    const most = Math.floor((this.bytesPerSecond * ROUND_TRIP_MS) / 2000);
    if (bytes.length > 0) to.write(bytes.subarray(0, most));
    if (bytes.length > most) held.push(bytes.subarray(most));
    return bytes.length;
  }
}
