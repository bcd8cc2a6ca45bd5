/** Closes the connections of those who have only a secret that was removed from its file. */
import { X509Certificate } from "node:crypto";
import type { TLSSocket } from "node:tls";
import { startInterval, type Timer } from "../../base/timers/index.js";
import { type Certificates, isSignedBy } from "../tls/index.js";

const POLL_MS = 1000;

export class Revocation {
  /** Each connection, and the newest authorities that are known to admit it. The front bounds their number. */
  private readonly admitted = new Map<TLSSocket, string | undefined>();
  /** A handshake may span a change of the file, so a new connection is known to fit only if there has been none. */
  private readonly first: string | undefined;
  private timer: Timer | undefined;

  constructor(private readonly certificates: Certificates) {
    this.first = certificates.current().texts.ca;
  }

  /** Takes a connection whose certificate was verified. */
  watch(socket: TLSSocket): void {
    this.admitted.set(socket, this.first);
    this.timer ??= startInterval(() => this.sweep(), POLL_MS);
    socket.once("close", () => {
      this.admitted.delete(socket);
      if (this.admitted.size > 0) return;
      this.timer?.stop();
      this.timer = undefined;
    });
  }

  private sweep(): void {
    const { ca = "" } = this.certificates.current().texts;
    for (const [socket, checked] of this.admitted) {
      if (checked === ca || socket.destroyed) continue;
      if (isSignedBy(String(new X509Certificate(socket.getPeerCertificate().raw)), ca)) this.admitted.set(socket, ca);
      else socket.destroy();
    }
  }
}
