/** Bytes and keys that requests read and wrote, for heartbeats. */
export interface Flow {
  readonly bytesWritten: number;
  readonly keysWritten: number;
  readonly bytesRead: number;
  readonly keysRead: number;
}

const NO_FLOW: Flow = { bytesWritten: 0, keysWritten: 0, bytesRead: 0, keysRead: 0 };

/** Counts since the last `take`. */
export class FlowCounter {
  private now = { bytesWritten: 0, keysWritten: 0, bytesRead: 0, keysRead: 0 };

  written(keys: number, bytes: number): void {
    this.now.keysWritten += keys;
    this.now.bytesWritten += bytes;
  }

  read(keys: number, bytes: number): void {
    this.now.keysRead += keys;
    this.now.bytesRead += bytes;
  }

  get isEmpty(): boolean {
    const { bytesRead, bytesWritten, keysRead, keysWritten } = this.now;
    return bytesRead + bytesWritten + keysRead + keysWritten === 0;
  }

  take(): Flow {
    if (this.isEmpty) return NO_FLOW;
    const taken = this.now;
    this.now = { bytesWritten: 0, keysWritten: 0, bytesRead: 0, keysRead: 0 };
    return taken;
  }
}
