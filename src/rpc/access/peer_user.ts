/** Finds the user at the other end of a loopback connection. One read of the system's table serves all that wait. */
import type { Socket } from "node:net";
import { rethrowAssertion } from "../../base/index.js";
import { TCP_STATE, tableEnd, tcpRowBatches } from "../../base/os/index.js";

/**
 * A user's id, or why there is none. "gone": the peer has closed its socket. "unlisted": the peer's socket has
 * other ends, because addresses were translated on the way. "untold": the system has no table, as on
 * macOS, Windows, WSL 1, Android and in some sandboxes.
 */
export type PeerUser = number | "gone" | "unlisted" | "untold";

/** A read may skip a row while the table changes. */
const READS_MAX = 4;

interface Question {
  readonly socket: Socket;
  /** The peer's end and ours, as in the peer's row. */
  readonly ends: string;
  /** The peer's. */
  readonly port: number;
  reads: number;
  answer(user: PeerUser): void;
}

export class PeerUsers {
  /** Bounded by the connections of the process. */
  private waiting: Question[] = [];
  private isReading = false;

  constructor(private readonly batches: typeof tcpRowBatches = tcpRowBatches) {}

  userOf(socket: Socket): Promise<PeerUser> {
    const { localAddress, localPort = 0, remoteAddress, remotePort = 0 } = socket;
    if (localAddress === undefined || remoteAddress === undefined) return Promise.resolve("gone");
    const ends = `${tableEnd(remoteAddress, remotePort)} ${tableEnd(localAddress, localPort)}`;
    return new Promise((answer) => {
      this.waiting.push({ socket, ends, port: remotePort, reads: 0, answer });
      if (!this.isReading) void this.answerAll();
    });
  }

  private async answerAll(): Promise<void> {
    this.isReading = true;
    while (this.waiting.length > 0) {
      const open = new Map<string, Question>();
      for (const question of this.waiting.splice(0)) {
        // Two connections have the same ends only if the earlier one is over.
        open.get(question.ends)?.answer("gone");
        open.set(question.ends, question);
      }
      const missing = await this.read(open);
      for (const question of open.values()) {
        if (missing !== "unlisted") question.answer(missing);
        else if (++question.reads < READS_MAX && !question.socket.destroyed) this.waiting.push(question);
        else answerIfOpen(question, missing);
      }
    }
    this.isReading = false;
  }

  /** Answers and removes the questions whose rows it finds. Returns what it means that the others have none. */
  private async read(open: Map<string, Question>): Promise<PeerUser> {
    const ports = new Set(Array.from(open.values(), ({ port }) => port));
    let hasRows = false;
    try {
      for await (const rows of this.batches(ports)) {
        hasRows = true;
        for (const { inode, local, remote, state, uid } of rows) {
          const question = open.get(`${local} ${remote}`);
          if (question === undefined) continue;
          open.delete(question.ends);
          // A socket that is still connecting is a later one with the same ends.
          answerIfOpen(question, inode === "0" || state === TCP_STATE.synSent ? "gone" : uid);
        }
        if (open.size === 0) break;
      }
    } catch (error) {
      rethrowAssertion(error);
      // Nobody gets in unseen, and clients retry after a connection that is just closed.
      return "gone";
    }
    // A real table has at least the socket that listens.
    return hasRows ? "unlisted" : "untold";
  }
}

/**
 * A peer can send a request and reset its connection, after which the row with its ends may be another user's. An
 * empty write sends nothing, and fails on a connection that has been reset.
 */
function answerIfOpen({ answer, socket }: Question, user: PeerUser): void {
  if (socket.writable) socket.write("", (error) => answer(error ? "gone" : user));
  else answer("gone");
}
