/**
 * pdpb.PD/Tso. It takes its calls over before grpc-js wraps them into stream objects, which saves two
 * queues for each request. The interceptors before it still see every message. Hot path.
 *
 * The stream behaves like those of serve_stream.ts: answers keep their order, a half-close ends it with
 * OK once all are sent (client-java calls it so), and PD stops reading from a client that does not read.
 */
import { type ServerInterceptingCallInterface, type ServerInterceptor, status } from "@grpc/grpc-js";
import type { pdpb } from "../../../format/pb/index.js";
import { forwardCall, RequestReader } from "../../../rpc/grpc/index.js";
import type { TsoService } from "../tso.js";
import { mismatch, okHeader } from "./header.js";
import { countHandled, type StreamMetrics } from "./serve_stream.js";

const NAME = { service: "pdpb.PD", method: "Tso" };
const PATH = `/${NAME.service}/${NAME.method}`;

export interface TsoStreamDeps extends StreamMetrics {
  /** Requests of one stream whose answers may wait. */
  readonly pendingMax: number;
  readonly clusterId: bigint;
  readonly tso: Pick<TsoService, "request">;
}

/** Must be the last interceptor of a server. */
export function tsoInterceptor(deps: TsoStreamDeps): ServerInterceptor {
  return ({ path }, call) =>
    (path === PATH ? forwardCall(call, () => new TsoStream(call, deps).open()) : call) as never;
}

class TsoStream {
  private readonly header: pdpb.IResponseHeader;
  /** Requests whose answers have not left the process. */
  private pending = 0;
  private readonly reader: RequestReader;
  private isHalfClosed = false;
  private isOver = false;

  constructor(
    private readonly call: ServerInterceptingCallInterface,
    private readonly deps: TsoStreamDeps,
  ) {
    this.header = okHeader(deps.clusterId);
    this.reader = new RequestReader(call, () => !this.isOver && this.pending < deps.pendingMax);
  }

  open(): void {
    this.call.start({
      onReceiveMetadata: () => this.goOn(),
      onReceiveMessage: (request: pdpb.TsoRequest) => this.onRequest(request),
      onReceiveHalfClose: () => {
        this.isHalfClosed = true;
        this.goOn();
      },
      onCancel: () => this.close(status.CANCELLED),
    });
  }

  private onRequest({ count, header }: pdpb.TsoRequest): void {
    this.reader.onRequest();
    const wrong = mismatch(this.deps.clusterId, header);
    if (wrong !== undefined) this.end(wrong.code, wrong.details);
    if (this.isOver) return;
    this.pending++;
    this.deps.tso.request(count, (answer) => {
      if (answer.kind !== "ok") this.end(status.UNKNOWN, answer.message);
      else if (!this.isOver) this.send({ header: this.header, count, timestamp: answer.timestamp });
    });
    this.goOn();
  }

  private send(response: pdpb.ITsoResponse): void {
    this.call.sendMessage(response, this.onSent);
  }

  private readonly onSent = (): void => {
    this.pending--;
    this.goOn();
  };

  private goOn(): void {
    if (this.isHalfClosed && this.pending === 0) this.end(status.OK, "OK");
    this.reader.read();
  }

  private end(code: status, details: string): void {
    if (this.isOver) return;
    this.close(code);
    this.call.sendStatus({ code, details });
  }

  private close(code: status): void {
    if (!this.isOver) countHandled(this.deps.metrics, NAME, code);
    this.isOver = true;
  }
}
