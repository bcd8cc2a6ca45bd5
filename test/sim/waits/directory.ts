/** The link of a directory. It leads to one store whatever the address, and that store names the writes. */
import { assert, EMPTY_BYTES, err, ok } from "../../../src/base/index.js";
import type { StoreRpc } from "../../../src/client/ports.js";
import type { DirectPort, DirectReply } from "../../../src/client/rpc/direct_port.js";
import { FENCE_PATH, isDirectWrite } from "../../../src/rpc/link/index.js";
import type { SimCluster } from "../cluster/cluster.js";
import type { SimHost } from "../machine/host.js";

/** A store goes on with a call whose caller has left. */
const UNHURRIED = { timeoutMs: 600_000, mostMs: 600_000, signal: undefined, hasMoved: undefined };

export function directoryRpc({ close, direct, send }: StoreRpc, { pd }: SimCluster, host: SimHost): StoreRpc {
  assert(direct !== undefined, "the client has a link");
  const address = (): string => `${pd.storeIds[0]}`;
  const running = new Set<Promise<DirectReply>>();
  const serve = (path: string, request: Uint8Array): Promise<DirectReply> => {
    if (path === FENCE_PATH) return Promise.all(running).then(() => ok(EMPTY_BYTES));
    const reply = direct.call(path, request, UNHURRIED, address());
    if (isDirectWrite(path)) running.add(reply);
    return reply.finally(() => running.delete(reply));
  };
  const call: DirectPort["call"] = (path, request, { mostMs, signal }) =>
    new Promise((resolve) => {
      const end = (reply: DirectReply): void => {
        cancel();
        signal?.removeEventListener("abort", abort);
        resolve(reply);
      };
      const abort = (): void => end(err({ kind: "aborted", message: "aborted", sent: true }));
      const cancel = host.after(mostMs, () => end(err({ kind: "timeout", message: "no answer", sent: true })));
      signal?.addEventListener("abort", abort);
      void serve(path, request).then(end);
    });
  return {
    close,
    send: (_, ...request) => send(address(), ...request),
    direct: { stampsWrites: true, call },
  };
}
