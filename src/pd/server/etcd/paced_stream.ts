/**
 * The sending side of a stream whose client may read slowly or not at all. Few bytes are under way at a
 * time; a producer of more waits until the connection has taken them. So a client that does not read
 * costs the memory of one response.
 */

/** What it needs of grpc-js's server streams. */
export interface SendingCall<Res> {
  write(response: Res, onSent: () => void): boolean;
  on(event: "cancelled", listener: () => void): unknown;
}

/** Above this the next response waits. */
const UNDER_WAY_BYTES = 64 * 1024;

export class PacedStream<Res> {
  private responses = 0;
  private bytes = 0;
  private isOver = false;

  constructor(
    private readonly call: SendingCall<Res>,
    /** Called when the connection has taken everything; not after the client is gone. */
    private readonly onFree: () => void,
  ) {
    call.on("cancelled", () => {
      this.isOver = true;
    });
  }

  /** Whether the next response should be sent now; if not, `onFree` is called later. */
  get isFree(): boolean {
    return this.bytes < UNDER_WAY_BYTES && !this.isOver;
  }

  /** Sends a response of about so many bytes, also while many are under way. */
  send(response: Res, bytes: number): void {
    if (this.isOver) return;
    this.responses++;
    this.bytes += bytes;
    this.call.write(response, () => {
      this.responses--;
      this.bytes -= bytes;
      if (this.responses === 0 && !this.isOver) this.onFree();
    });
  }
}
