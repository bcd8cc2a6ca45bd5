/**
 * The one place that asks the access rules: before any service of gRPC has seen a message, also inside
 * streams and for each command of BatchCommands, and before any page of HTTP. Without rules it is not
 * in the way of a request.
 */
import { createHash } from "node:crypto";
import type { RequestListener } from "node:http";
import type { TLSSocket } from "node:tls";
import {
  type Metadata,
  type ServerInterceptingCallInterface,
  type ServerInterceptor,
  status,
} from "@grpc/grpc-js";
import { errorMessage } from "../base/index.js";
import {
  type CallListener,
  type CallWithStream,
  forwardCall,
  http2Stream,
  peerName,
} from "../net/index.js";
import { methodsOf, type ServiceName } from "../pb/index.js";
import { checkBatch } from "./batch.js";
import { httpNeed, needOf } from "./needs.js";
import type { AccessRules, Subject } from "./rules.js";

const BATCH_COMMANDS = "BatchCommands";
const HEALTH = "grpc.health.v1.Health";

/** Returns the hash of "Bearer TOKEN". */
function tokenHashOf(authorization: string | undefined): string | undefined {
  const token = /^Bearer +(\S+) *$/i.exec(authorization ?? "")?.[1];
  return token === undefined ? undefined : createHash("sha256").update(token).digest("hex");
}

function subjectOf(call: ServerInterceptingCallInterface, metadata: Metadata): Subject {
  const socket = http2Stream(call)?.session?.socket as TLSSocket | undefined;
  const [authorization] = metadata.get("authorization");
  return {
    name: socket === undefined ? undefined : peerName(socket),
    tokenHash: tokenHashOf(authorization?.toString()),
  };
}

interface Codec {
  decode(bytes: Uint8Array): object;
  encode(message: object): { finish(): Uint8Array };
}

/** What becomes of a message: it goes on, perhaps changed, or nothing of it does. */
type Checked = { readonly message: unknown } | { readonly refusal: string } | "answered";

/** Returns an interceptor for a grpc-js server, which comes before those that read messages. */
export function accessInterceptor(rules: AccessRules): ServerInterceptor {
  return (method, call) => {
    const [, service = "", name = ""] = method.path.split("/");
    if (service === HEALTH) return call as never;
    const codec = methodsOf(service as ServiceName)[name]?.request as Codec | undefined;
    return new GuardedCall(rules, call, { service, name, codec }).wrapped as never;
  };
}

interface Method {
  readonly service: string;
  readonly name: string;
  readonly codec: Codec | undefined;
}

class GuardedCall {
  /** What the services see. */
  readonly wrapped: CallWithStream;
  private subject: Subject = { name: undefined, tokenHash: undefined };
  private mayAll = false;
  private isOver = false;

  constructor(
    private readonly rules: AccessRules,
    private readonly call: ServerInterceptingCallInterface,
    private readonly method: Method,
  ) {
    this.wrapped = forwardCall(call, (listener) => this.start(listener));
  }

  private start(listener: CallListener): void {
    this.call.start({
      onReceiveMetadata: (metadata) => {
        this.subject = subjectOf(this.call, metadata);
        this.mayAll = this.rules.mayAll(this.subject);
        const refusal = this.rules.refusal(this.subject, "membership");
        if (refusal === undefined) listener.onReceiveMetadata(metadata);
        else this.end(status.PERMISSION_DENIED, refusal);
      },
      onReceiveMessage: (message) => {
        if (this.isOver) return;
        const checked = this.mayAll ? { message } : this.check(message);
        if (checked === "answered") this.call.startRead();
        else if ("message" in checked) listener.onReceiveMessage(checked.message);
        else this.end(status.PERMISSION_DENIED, checked.refusal);
      },
      onReceiveHalfClose: () => {
        if (!this.isOver) listener.onReceiveHalfClose();
      },
      onCancel: () => listener.onCancel(),
    });
  }

  private end(code: status, details: string): void {
    this.isOver = true;
    this.call.sendStatus({ code, details });
  }

  /**
   * Methods that take bytes get what was checked, encoded anew: no other reader can understand the
   * bytes in another way.
   */
  private check(message: unknown): Checked {
    const { codec, name, service } = this.method;
    if (!(message instanceof Uint8Array) || codec === undefined)
      return this.allowed(message, message);
    try {
      const request = codec.decode(message);
      if (name !== BATCH_COMMANDS) return this.allowed(request, toBuffer(codec.encode(request)));
      const { answer, rest } = checkBatch(request, (method, body) =>
        this.rules.refusal(this.subject, needOf(service, method, body)),
      );
      if (answer !== undefined) this.call.sendMessage(toBuffer(answer), () => {});
      return rest === undefined ? "answered" : { message: toBuffer(codec.encode(rest)) };
    } catch (error) {
      return { refusal: `cannot decode the request: ${errorMessage(error)}` };
    }
  }

  private allowed(request: unknown, message: unknown): Checked {
    const { name, service } = this.method;
    const refusal = this.rules.refusal(this.subject, needOf(service, name, request as object));
    return refusal === undefined ? { message } : { refusal };
  }
}

function toBuffer(encoded: { finish(): Uint8Array }): Buffer {
  const bytes = encoded.finish();
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}

/** Wraps `listener` so that it gets only the requests that the rules allow. */
export function guardedListener(rules: AccessRules, listener: RequestListener): RequestListener {
  return (request, response) => {
    const name = peerName(request.socket as TLSSocket);
    const subject = { name, tokenHash: tokenHashOf(request.headers.authorization) };
    const need = httpNeed(request.method ?? "", request.url ?? "");
    const refusal = rules.refusal(subject, need);
    if (refusal === undefined) {
      listener(request, response);
      return;
    }
    // The body is not read, so the connection cannot be used again.
    const headers = { "content-type": "text/plain; charset=utf-8", connection: "close" };
    response.writeHead(403, headers).end(`${refusal}\n`);
  };
}
