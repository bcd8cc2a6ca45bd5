/**
 * Writes lines to a descriptor without waiting for its reader. A line is written at once if it can be, so that the
 * last ones before a crash are kept. Otherwise it waits in a bounded queue, and beyond that it is dropped and counted.
 *
 * `pino.destination` does not fit: it cannot drop a line whose write has failed, and by default it waits for a stalled
 * reader without a limit, in a write or at the exit.
 */
import { constants, fstatSync, openSync, writeSync } from "node:fs";
import { MIB } from "../../base/index.js";

/** Several thousand lines: enough for a collector that restarts. */
export const WAITING_BYTES_MAX = MIB;
const RETRY_MS = 20;
/** How long the exit of the process waits for a reader. */
const EXIT_WAIT_MS = 1000;

export class LineWriter {
  /** Lines that found the queue full, or whose write has failed. */
  dropped = 0;
  /** Called with the number of lines that were dropped, once lines are written again. */
  onRecovery: (dropped: number) => void = () => {};
  private reported = 0;
  /** Oldest first. The first may be the rest of a line. */
  private readonly waiting: Uint8Array[] = [];
  private waitingBytes = 0;
  private retry: NodeJS.Timeout | undefined;

  /** Whoever owns `fd` may replace it at any time. */
  constructor(public fd: number) {}

  write(line: string): void {
    const bytes = Buffer.from(line);
    // A burst may fill the queue within one turn, in which no timer runs.
    if (this.waitingBytes + bytes.length > WAITING_BYTES_MAX) this.writeWaiting();
    if (this.waiting.length > 0 && this.waitingBytes + bytes.length > WAITING_BYTES_MAX) {
      this.dropped++;
      return;
    }
    this.waiting.push(bytes);
    this.waitingBytes += bytes.length;
    if (this.retry === undefined) this.flush();
  }

  private flush(): void {
    const { dropped, reported } = this;
    if (!this.writeWaiting()) {
      process.on("exit", this.flushAtExit);
      this.retry = setTimeout(this.flushAgain, RETRY_MS).unref();
    } else if (dropped > reported && dropped === this.dropped) {
      this.reported = dropped;
      this.onRecovery(dropped - reported);
    }
  }

  private readonly flushAgain = (): void => {
    process.off("exit", this.flushAtExit);
    this.retry = undefined;
    this.flush();
  };

  private readonly flushAtExit = (): void => {
    const nothing = new Int32Array(new SharedArrayBuffer(4));
    for (let ms = 0; ms < EXIT_WAIT_MS && !this.writeWaiting(); ms += RETRY_MS) Atomics.wait(nothing, 0, 0, RETRY_MS);
  };

  /** Returns whether nothing waits any more. */
  private writeWaiting(): boolean {
    for (let bytes = this.waiting[0]; bytes !== undefined; bytes = this.waiting[0]) {
      let taken = bytes.length;
      try {
        taken = writeSync(this.fd, bytes);
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code === "EAGAIN") return false;
        // A full disk or a closed pipe.
        this.dropped++;
      }
      this.waitingBytes -= taken;
      if (taken === bytes.length) this.waiting.shift();
      else this.waiting[0] = bytes.subarray(taken);
    }
    return true;
  }
}

/**
 * Whether a write waits is a property of the open file, which other processes share and change, and Node lets a
 * terminal wait. So a pipe or a terminal is opened anew where the system allows it.
 */
function openStderr(): number {
  // Node makes a pipe or a socket non-blocking when it creates this stream.
  const { fd, isTTY } = process.stderr;
  if (process.platform !== "linux" || !(isTTY || fstatSync(fd).isFIFO())) return fd;
  try {
    const { O_NOCTTY, O_NONBLOCK, O_WRONLY } = constants;
    return openSync(`/proc/self/fd/${fd}`, O_WRONLY | O_NONBLOCK | O_NOCTTY);
  } catch {
    // It belongs to another user, or has no reader.
    return fd;
  }
}

let stderr: LineWriter | undefined;

/** Returns the one writer of this process's stderr. */
export function stderrLines(): LineWriter {
  stderr ??= new LineWriter(openStderr());
  return stderr;
}
