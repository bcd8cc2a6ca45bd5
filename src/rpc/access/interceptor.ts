/**
 * The one place that asks the access rules: before any service of gRPC has seen a message, also inside
 * streams and for each command of BatchCommands or the link, and before any page of HTTP. Without rules it is not
 * in the way of a request.
 */
import { createHash } from "node:crypto";
import type { RequestListener } from "node:http";
import type { TLSSocket } from "node:tls";
import { type Metadata, type ServerInterceptingCallInterface, type ServerInterceptor, status } from "@grpc/grpc-js";
import { errorMessage } from "../../base/index.js";
import { raiseAssertion, setImmediate } from "../../base/timers/index.js";
import { methodsOf, type ServiceName } from "../../format/pb/index.js";
import { type CallListener, type CallWithStream, forwardCall, http2Stream } from "../grpc/index.js";
import { forbid, peerName } from "../net/index.js";
import { type AccessDecision, Authorizer, type StoreFacts } from "./authorizer.js";
import { checkBatch } from "./batch.js";
import { checkLink } from "./link.js";
import { httpNeed } from "./needs.js";
import type { AccessRules, Subject } from "./rules.js";

const BATCH_COMMANDS = "BatchCommands";
const LINK = "rutilepb.Link";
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

/**
 * Returns an interceptor for a grpc-js server, which comes before those that read messages. A store
 * passes `store`, PD does not.
 */
export function accessInterceptor(rules: AccessRules, store?: StoreFacts): ServerInterceptor {
  return (method, call) => {
    const [, service = "", name = ""] = method.path.split("/");
    if (service === HEALTH) return call as never;
    const codec = methodsOf(service as ServiceName)[name]?.request as Codec | undefined;
    return new GuardedCall(rules, call, { service, name, codec }, store).wrapped as never;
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
  /** Undefined for a client that may do everything. */
  private authorizer: Authorizer | undefined;
  /** The check of the last message, if it had to ask the store. No message is read meanwhile. */
  private checking: Promise<void> | undefined;
  private isOver = false;

  constructor(
    private readonly rules: AccessRules,
    private readonly call: ServerInterceptingCallInterface,
    private readonly method: Method,
    private readonly store: StoreFacts | undefined,
  ) {
    this.wrapped = forwardCall(call, (listener) => this.start(listener));
  }

  private start(listener: CallListener): void {
    this.call.start({
      onReceiveMetadata: (metadata) => {
        const { rules, store } = this;
        const subject = subjectOf(this.call, metadata);
        if (!rules.mayAll(subject)) this.authorizer = new Authorizer(rules, subject, store);
        const refusal = rules.refusal(subject, "membership");
        if (refusal === undefined) listener.onReceiveMetadata(metadata);
        else this.end(status.PERMISSION_DENIED, refusal);
      },
      onReceiveMessage: (message) => {
        if (this.isOver) return;
        const checked = this.authorizer === undefined ? { message } : this.check(this.authorizer, message);
        if (!(checked instanceof Promise)) this.pass(checked, listener);
        else {
          this.checking = checked
            .then((later) => this.pass(later, listener))
            // Assertions: the caller gets INTERNAL, with the message.
            .catch((error: unknown) => this.end(status.INTERNAL, errorMessage(error)));
        }
      },
      onReceiveHalfClose: () => {
        const close = (): void => {
          if (!this.isOver) listener.onReceiveHalfClose();
        };
        if (this.checking === undefined) close();
        else void this.checking.then(close);
      },
      onCancel: () => {
        this.isOver = true;
        listener.onCancel();
      },
    });
  }

  private pass(checked: Checked, listener: CallListener): void {
    if (this.isOver || checked === "answered") return;
    if ("message" in checked) listener.onReceiveMessage(checked.message);
    else this.end(status.PERMISSION_DENIED, checked.refusal);
  }

  private end(code: status, details: string): void {
    this.isOver = true;
    this.call.sendStatus({ code, details });
  }

  /**
   * Methods that take bytes get what was checked, encoded anew: no other reader can understand the
   * bytes in another way.
   */
  private check(authorizer: Authorizer, message: unknown): Checked | Promise<Checked> {
    const { codec, name, service } = this.method;
    if (!(message instanceof Uint8Array) || codec === undefined)
      return whenKnown(authorizer.authorize(service, name, message as object), checkedOf);
    try {
      if (service === LINK) {
        const { answer, rest } = checkLink(message as Buffer, (need) => authorizer.refusal(need));
        return this.answerRefused(answer, rest);
      }
      const request = codec.decode(message);
      if (name !== BATCH_COMMANDS)
        return whenKnown(authorizer.authorize(service, name, request), (one) => checkedOf(one, codec));
      const parts = checkBatch(request, (method, body) => authorizer.authorize(service, method, body));
      return whenKnown(parts, ({ answer, rest }) =>
        this.answerRefused(answer && toBuffer(answer), rest && toBuffer(codec.encode(rest))),
      );
    } catch (error) {
      raiseAssertion(error);
      return { refusal: `cannot decode the request: ${errorMessage(error)}` };
    }
  }

  /** With nothing left for the service, the next message is read once the answer has left: so few can wait. */
  private answerRefused(answer: Buffer | undefined, rest: Buffer | undefined): Checked {
    const readOn = (): void => {
      if (rest === undefined && !this.isOver) this.call.startRead();
    };
    if (answer === undefined) setImmediate(readOn);
    else if (!this.isOver) this.call.sendMessage(answer, readOn);
    return rest === undefined ? "answered" : { message: rest };
  }
}

/** Runs `next` at once unless `value` is a promise: nearly all messages pass without a turn of the loop. */
function whenKnown<T>(value: T | Promise<T>, next: (known: T) => Checked): Checked | Promise<Checked> {
  return value instanceof Promise ? value.then(next) : next(value);
}

/** With `codec`, the service gets bytes. */
function checkedOf(admission: AccessDecision, codec?: Codec): Checked {
  if (!admission.ok) return { refusal: admission.error };
  return {
    message: codec === undefined ? admission.value : toBuffer(codec.encode(admission.value)),
  };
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
    if (refusal === undefined) listener(request, response);
    else forbid(response, refusal);
  };
}
