/** A stream of reports to PD. It has a connection of its own, so that thousands of them delay no timestamp. */
import { Metadata } from "@grpc/grpc-js";
import { KIB } from "../base/index.js";
import { allowDirectCalls, DirectCall } from "../rpc/grpc/index.js";
import type { ClientTls } from "../rpc/tls/index.js";
import { type CallFailure, openUploadChannel } from "./channel.js";
import { Line } from "./line.js";

/** A few packets. An urgent report waits behind no more than these. */
const UNSENT_BYTES_MAX = 16 * KIB;

export interface ReportEvents {
  /** The message is a view that is valid during the call. */
  onMessage(message: Uint8Array): void;
  /** There is room again after `hasRoom` was false. */
  onRoom(): void;
  /** The last event, also with status OK. */
  onEnd(end: CallFailure): void;
}

export class ReportStream {
  private readonly line: Line;
  private readonly call: DirectCall;
  private unsentBytes = 0;

  constructor(
    address: string,
    path: string,
    private readonly events: ReportEvents,
    tls?: ClientTls,
  ) {
    this.line = new Line(address, () => openUploadChannel(address, tls));
    const channel = this.line.channel();
    allowDirectCalls(channel);
    this.call = new DirectCall(channel, path, new Metadata(), {
      onMessage: (message) => events.onMessage(message),
      onEnd: ({ code, details }) => {
        this.line.cut();
        events.onEnd({ status: code, message: details });
      },
    });
  }

  get hasRoom(): boolean {
    return this.unsentBytes < UNSENT_BYTES_MAX;
  }

  write(message: Uint8Array): void {
    this.unsentBytes += message.length;
    this.call.write(message, () => {
      const wasFull = !this.hasRoom;
      this.unsentBytes -= message.length;
      if (wasFull && this.hasRoom) this.events.onRoom();
    });
  }

  /** Also drops the connection, which a frozen PD would never close. No event follows. */
  cancel(): void {
    this.call.cancel();
    this.line.cut();
  }
}
