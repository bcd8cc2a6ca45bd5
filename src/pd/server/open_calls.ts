/** Calls that PD ends itself, with a status after which their clients try again. */
import { type ServerInterceptor, status } from "@grpc/grpc-js";
import { forwardCall } from "../../rpc/grpc/index.js";

type Call = Parameters<ServerInterceptor>[1];

/** Returns a call that keeps `end` in `calls` while it runs. */
export function listedCall(call: Call, calls: Set<() => void> | undefined, end: () => void): Call {
  return forwardCall(call, (listener) => {
    calls?.add(end);
    call.start({
      onReceiveMetadata: (metadata) => listener.onReceiveMetadata(metadata),
      onReceiveMessage: (message) => listener.onReceiveMessage(message),
      onReceiveHalfClose: () => listener.onReceiveHalfClose(),
      onCancel: () => {
        calls?.delete(end);
        listener.onCancel();
      },
    });
  });
}

const ENDLESS = /\.(Watch\/Watch|Lease\/LeaseKeepAlive|Election\/Observe|MetaStorage\/Watch)$/;
const STOPPED = { code: status.UNAVAILABLE, details: "etcdserver: server stopped" };

/**
 * The streams of the etcd API that never end by themselves. A PD that stops would wait for them in vain
 * and then cut them, which clients can take for their own cancellation.
 */
export class EndlessStreams {
  private readonly calls = new Set<() => void>();

  readonly interceptor: ServerInterceptor = ({ path }, call) => {
    if (!ENDLESS.test(path)) return call as never;
    return listedCall(call, this.calls, () => call.sendStatus(STOPPED)) as never;
  };

  end(): void {
    for (const end of this.calls) end();
  }
}
