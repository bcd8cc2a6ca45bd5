/** Processes of clients that can be killed. In half of the seeds they know of each other's end, as on a directory. */
import { ClientError } from "../../../src/client/index.js";
import type { StoreRpc } from "../../../src/client/ports.js";
import type { Presence } from "../../../src/client/records/presence.js";

export const KILLED = new ClientError("RUTILE:Client:Closed", "the process was killed");

export interface Mortal {
  readonly presence: Presence;
  /** After kill() no request leaves it, not even a rollback. */
  readonly rpc: StoreRpc;
  readonly kill: () => void;
  readonly isDead: () => boolean;
}

export class Mortals {
  private readonly dead = new Set<string>();
  private born = 0;

  constructor(readonly seeDeaths: boolean) {}

  spawn(rpc: StoreRpc): Mortal {
    const mark = `${this.born++}@sim`;
    const { direct } = rpc;
    const hasEnded = (other: string): boolean => this.dead.has(other);
    return {
      presence: { mark: () => mark, ...(this.seeDeaths && { hasEnded }) },
      rpc: {
        ...rpc,
        send: (...request) => (hasEnded(mark) ? new Promise(() => {}) : rpc.send(...request)),
        ...(direct && {
          direct: {
            ...direct,
            call: (...request) => (hasEnded(mark) ? new Promise(() => {}) : direct.call(...request)),
          },
        }),
      },
      kill: () => void this.dead.add(mark),
      isDead: () => hasEnded(mark),
    };
  }
}
