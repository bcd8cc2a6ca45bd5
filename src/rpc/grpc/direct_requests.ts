/**
 * Hands the messages of a stream of requests straight to the method's handler. grpc-js would pass each through a
 * Readable, and ask for the next one a tick later. Hot path.
 */
import { EventEmitter } from "node:events";
import {
  type Metadata,
  type ServerInterceptingCallInterface,
  type ServerInterceptor,
  type StatusObject,
  status,
} from "@grpc/grpc-js";
import { forwardCall } from "./forward_call.js";
import { RequestReader } from "./request_reader.js";

type End = Pick<StatusObject, "code" | "details">;

/** The handler of a method that takes a stream of requests and gives one answer. */
type RequestsHandler = (call: DirectRequests, respond: (error: End | null, answer?: Buffer) => void) => void;

/** What such a handler uses of a call of grpc-js. It emits "data", "end" and "cancelled". */
export class DirectRequests extends EventEmitter {
  private isPaused = false;
  private readonly reader: RequestReader;

  constructor(
    private readonly call: ServerInterceptingCallInterface,
    readonly metadata: Metadata,
  ) {
    super();
    this.reader = new RequestReader(call, () => !this.isPaused);
  }

  getPeer(): string {
    return this.call.getPeer();
  }

  pause(): void {
    this.isPaused = true;
  }

  resume(): void {
    this.isPaused = false;
    this.reader.read();
  }

  onMessage(message: unknown): void {
    this.reader.onRequest();
    this.emit("data", message);
    this.reader.read();
  }
}

function serve(call: ServerInterceptingCallInterface, handler: RequestsHandler): void {
  let requests: DirectRequests | undefined;
  call.start({
    onReceiveMetadata: (metadata) => {
      requests = new DirectRequests(call, metadata);
      handler(requests, (error, answer) => {
        if (error !== null) call.sendStatus(error);
        else call.sendMessage(answer, () => call.sendStatus({ code: status.OK, details: "OK" }));
      });
      requests.resume();
    },
    onReceiveMessage: (message) => requests?.onMessage(message),
    onReceiveHalfClose: () => requests?.emit("end"),
    onCancel: () => requests?.emit("cancelled"),
  });
}

/** Takes over the calls of some methods of a service. `prefix` is what their paths have before the name. */
export function directRequests(prefix: string, handlers: Readonly<Record<string, RequestsHandler>>): ServerInterceptor {
  const byPath = new Map(Object.entries(handlers).map(([name, handler]) => [prefix + name, handler]));
  return ({ path }, call) => {
    const handler = byPath.get(path);
    return (handler === undefined ? call : forwardCall(call, () => serve(call, handler))) as never;
  };
}
