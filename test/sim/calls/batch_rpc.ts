/**
 * A client's end of BatchCommands. The requests of one turn to a store share a frame; a frame and its
 * answers may get lost like any message.
 */
import { err, ok } from "../../../src/base/index.js";
import type { StoreRpc } from "../../../src/client/ports.js";
import type { SendReply } from "../../../src/client/rpc/batch_conn.js";
import { type AnyResponse, type CommandName, isBatched } from "../../../src/client/rpc/commands.js";
import { tikvpb, toNumberSaturating } from "../../../src/format/pb/index.js";
import type { PortsDeps, RpcTarget } from "../txn/ports.js";

/** The stream to one store. */
class Stream {
  private readonly pending = new Map<number, (reply: SendReply) => void>();
  private requests: tikvpb.BatchCommandsRequest.IRequest[] = [];
  private requestIds: number[] = [];
  private lastId = 0;

  constructor(
    private readonly deps: PortsDeps,
    private readonly target: RpcTarget,
  ) {}

  send(
    command: CommandName,
    request: object,
    timeoutMs: number,
    signal: AbortSignal | undefined,
  ): Promise<SendReply> {
    const { host } = this.deps;
    const id = ++this.lastId;
    if (this.requests.length === 0) host.afterUs(0, () => this.flush());
    this.requests.push({ [command]: request });
    this.requestIds.push(id);
    return new Promise((resolve) => {
      const settle = (reply: SendReply): void => {
        this.pending.delete(id);
        cancel();
        signal?.removeEventListener("abort", abort);
        resolve(reply);
      };
      const abort = (): void => settle(err({ kind: "aborted", message: "aborted", sent: true }));
      const cancel = host.after(timeoutMs, () =>
        settle(err({ kind: "timeout", message: "no answer", sent: true })),
      );
      signal?.addEventListener("abort", abort, { once: true });
      this.pending.set(id, settle);
    });
  }

  private flush(): void {
    const { deps, requestIds, requests, target } = this;
    const bytes = tikvpb.BatchCommandsRequest.encode({ requests, requestIds }).finish();
    this.requests = [];
    this.requestIds = [];
    const { name: from, localUs: atUs } = deps.host;
    let isTaken = false;
    deps.network.send({ from, to: target.host.name, kind: "batch", bytes, atUs }, () => {
      // A connection delivers a frame only once, even if the network duplicates the message.
      if (!isTaken) target.host.turn(() => target.serveFrame(bytes, this.sendBack));
      isTaken = true;
    });
  }

  private readonly sendBack = (bytes: Uint8Array): void => {
    const { host, network } = this.deps;
    const { name: from, localUs: atUs } = this.target.host;
    network.send({ from, to: host.name, kind: "batch!", bytes, atUs }, () =>
      host.turn(() => this.receive(bytes)),
    );
  };

  private receive(bytes: Uint8Array): void {
    const { requestIds, responses } = tikvpb.BatchCommandsResponse.decode(bytes);
    for (const [i, response] of responses.entries()) {
      const answer = response[response.cmd as keyof typeof response] as unknown as AnyResponse;
      this.pending.get(toNumberSaturating(requestIds[i] ?? 0))?.(ok(answer));
    }
  }
}

/** Returns a port that sends through BatchCommands what that can carry, and the rest through `unary`. */
export function batchRpc(deps: PortsDeps, unary: StoreRpc): StoreRpc {
  const streams = new Map<string, Stream>();
  return {
    send(address, command, request, timeoutMs, signal) {
      const target = deps.storeById(Number(address));
      if (target === undefined || !isBatched(command)) {
        return unary.send(address, command, request, timeoutMs, signal);
      }
      const stream = streams.get(address) ?? new Stream(deps, target);
      streams.set(address, stream);
      return stream.send(command, request, timeoutMs, signal);
    },
    close: () => undefined,
  };
}
