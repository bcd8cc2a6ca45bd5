/**
 * A client's end of BatchCommands and of the link. The requests of one turn to a store share a frame; a frame and its
 * answers may get lost like any message.
 */
import { err, type Result } from "../../../src/base/index.js";
import type { StoreRpc } from "../../../src/client/ports.js";
import type { SendFailure, StreamFormat } from "../../../src/client/rpc/batch_conn.js";
import { isBatched } from "../../../src/client/rpc/commands.js";
import type { DirectPort } from "../../../src/client/rpc/direct_port.js";
import { COMMANDS_FORMAT, LINK_FORMAT } from "../../../src/client/rpc/stream_formats.js";
import type { PortsDeps, RpcTarget } from "../txn/ports.js";

type Reply<A> = Result<A, SendFailure>;

/** The stream to one store. */
class Stream<Q, A> {
  private readonly pending = new Map<number, { name: string; settle(reply: Reply<A>): void }>();
  private calls: { id: number; name: string; request: Q }[] = [];
  private lastId = 0;

  constructor(
    private readonly deps: PortsDeps,
    private readonly target: RpcTarget,
    private readonly format: StreamFormat<Q, A>,
  ) {}

  send(name: string, request: Q, timeoutMs: number, signal: AbortSignal | undefined): Promise<Reply<A>> {
    const { host } = this.deps;
    const id = ++this.lastId;
    if (this.calls.push({ id, name, request }) === 1) host.afterUs(0, () => this.flush());
    return new Promise((resolve) => {
      const settle = (reply: Reply<A>): void => {
        this.pending.delete(id);
        cancel();
        signal?.removeEventListener("abort", abort);
        resolve(reply);
      };
      const abort = (): void => settle(err({ kind: "aborted", message: "aborted", sent: true }));
      const cancel = host.after(timeoutMs, () => settle(err({ kind: "timeout", message: "no answer", sent: true })));
      signal?.addEventListener("abort", abort, { once: true });
      this.pending.set(id, { name, settle });
    });
  }

  private flush(): void {
    const { deps, format, target } = this;
    const bytes = format.encode(this.calls.splice(0));
    const { name: from, localUs: atUs } = deps.host;
    let isTaken = false;
    deps.network.send({ from, to: target.host.name, kind: "batch", bytes, atUs }, () => {
      // A connection delivers a frame only once, even if the network duplicates the message.
      if (!isTaken) target.host.turn(() => target.serveFrame(format.path, bytes, this.sendBack));
      isTaken = true;
    });
  }

  private readonly sendBack = (bytes: Uint8Array): void => {
    const { host, network } = this.deps;
    const { name: from, localUs: atUs } = this.target.host;
    network.send({ from, to: host.name, kind: "batch!", bytes, atUs }, () => host.turn(() => this.receive(bytes)));
  };

  private receive(bytes: Uint8Array): void {
    this.format.decode(Buffer.from(bytes), (id, replyTo) => {
      const call = this.pending.get(id);
      call?.settle(replyTo(call.name));
    });
  }
}

/** Returns the function that gives the stream to an address; undefined if no such store is known. */
function streamsOf<Q, A>(deps: PortsDeps, format: StreamFormat<Q, A>) {
  const streams = new Map<string, Stream<Q, A>>();
  return (address: string): Stream<Q, A> | undefined => {
    const target = deps.storeById(Number(address));
    if (target === undefined) return undefined;
    if (!streams.has(address)) streams.set(address, new Stream(deps, target, format));
    return streams.get(address);
  };
}

/** Returns a port that sends through BatchCommands what that can carry, and the rest through `unary`. */
export function batchRpc(deps: PortsDeps, unary: StoreRpc): StoreRpc {
  const streamTo = streamsOf(deps, COMMANDS_FORMAT);
  return {
    send(address, command, request, timeoutMs, signal) {
      const stream = isBatched(command) ? streamTo(address) : undefined;
      return (
        stream?.send(command, request, timeoutMs, signal) ?? unary.send(address, command, request, timeoutMs, signal)
      );
    },
    close: () => undefined,
  };
}

/** Returns the port of direct calls. `onAnswer` gets the path of each that a store has answered. */
export function linkPort(deps: PortsDeps, onAnswer: (path: string) => void): DirectPort {
  const streamTo = streamsOf(deps, LINK_FORMAT);
  return {
    stampsWrites: false,
    reaches: (address) => streamTo(address) !== undefined,
    async call(path, request, { signal, timeoutMs }, address) {
      const stream = streamTo(address);
      // A late write may find its store replaced.
      if (stream === undefined) return err({ kind: "unreachable", message: "no store", sent: false });
      const reply = await stream.send(path, request, timeoutMs, signal);
      if (reply.ok) onAnswer(path);
      return reply;
    },
  };
}
