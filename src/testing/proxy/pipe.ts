/**
 * One direction of a proxied TCP connection: reads from one socket and writes to the other as the
 * link's faults allow. The end of a connection is treated like bytes: it does not pass a cut link
 * either.
 */

import type { Socket } from "node:net";
import { assert, MIB } from "../../base/index.js";
import { startTimer, type Timer } from "../../base/timers/index.js";
import type { NetworkLink } from "../network.js";

/** Most bytes held for one direction; above it the proxy stops reading, so the sender must wait. */
const HELD_MAX_BYTES = MIB;

type Item =
  | { readonly kind: "bytes"; readonly bytes: Buffer; readonly dueMs: number }
  | { readonly kind: "end" | "reset"; readonly dueMs: number };

export class ProxyPipe {
  readonly #source: Socket;
  readonly #target: Socket;
  readonly #link: NetworkLink;
  readonly #items: Item[] = [];
  readonly #unwatch: () => void;
  #heldBytes = 0;
  #timer: Timer | undefined;

  constructor(source: Socket, target: Socket, link: NetworkLink) {
    this.#source = source;
    this.#target = target;
    this.#link = link;
    this.#unwatch = link.onChange(() => this.#pump());
    source.on("data", (bytes: Buffer) => this.#take({ kind: "bytes", bytes, dueMs: this.#due() }));
    source.on("end", () => this.#take({ kind: "end", dueMs: this.#due() }));
    source.on("error", () => this.#take({ kind: "reset", dueMs: this.#due() }));
    source.on("close", () => this.#take({ kind: "end", dueMs: this.#due() }));
    target.on("drain", () => this.#pump());
    target.on("close", () => this.close());
  }

  /** Discards the held bytes and stops forwarding. */
  close(): void {
    this.#unwatch();
    this.#timer?.stop();
    this.#items.length = 0;
  }

  #due(): number {
    return performance.now() + this.#link.faults.delayMs;
  }

  #take(item: Item): void {
    if (this.#target.destroyed) return;
    this.#items.push(item);
    if (item.kind === "bytes") this.#heldBytes += item.bytes.length;
    this.#pump();
  }

  #pump(): void {
    this.#timer?.stop();
    const now = performance.now();
    let item = this.#items[0];
    while (item !== undefined && !this.#link.faults.cut && !this.#target.writableNeedDrain) {
      if (item.dueMs > now) {
        this.#timer = startTimer(() => this.#pump(), item.dueMs - now);
        break;
      }
      this.#items.shift();
      this.#pass(item);
      item = this.#items[0];
    }
    if (this.#heldBytes > HELD_MAX_BYTES) this.#source.pause();
    else if (this.#source.isPaused()) this.#source.resume();
  }

  #pass(item: Item): void {
    if (item.kind === "bytes") {
      this.#heldBytes -= item.bytes.length;
      assert(this.#heldBytes >= 0, "bytes pass the pipe once");
      this.#target.write(item.bytes);
    } else if (item.kind === "end") this.#target.end();
    else resetSocket(this.#target);
  }
}

/**
 * Ends a connection at once: with a reset, or with a plain close if its end was already sent. While
 * the end of the stream is being sent, libuv refuses to reset it (EINVAL), and after
 * resetAndDestroy() Node.js would never close the handle: its descriptor would stay open, and the
 * process would spin for ever when it exits.
 */
export function resetSocket(socket: Socket): void {
  if (socket.writableEnded && !socket.writableFinished) socket.destroy();
  else socket.resetAndDestroy();
}
