import type { ServerInterceptingCallInterface } from "@grpc/grpc-js";

/** Asks a server's call for one request after the other, while its owner wants more. Hot path. */
export class RequestReader {
  private isAsking = false;
  private isInRead = false;

  constructor(
    private readonly call: ServerInterceptingCallInterface,
    private readonly wantsMore: () => boolean,
  ) {}

  /** Call it for each request, before read(). */
  onRequest(): void {
    this.isAsking = false;
  }

  /** A queued request arrives inside `startRead`, so a long queue needs a loop and not recursion. */
  read(): void {
    if (this.isInRead) return;
    this.isInRead = true;
    while (!this.isAsking && this.wantsMore()) {
      this.isAsking = true;
      this.call.startRead();
    }
    this.isInRead = false;
  }
}
