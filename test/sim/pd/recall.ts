/** PD's call to a store, which asks what the store remembers and tells it PD's marks. */
import { rutilepb, toNumberSaturating } from "../../../src/format/pb/index.js";
import { marksFromPb, storeMemoryToPb } from "../../../src/format/region/index.js";
import type { callStore } from "../../../src/pd/server/grpc/store_call.js";
import type { SimCluster } from "../cluster/cluster.js";
import type { SimHost } from "../machine/host.js";
import { callOver } from "../machine/rpc.js";

export function recallOver(cluster: SimCluster, from: SimHost): typeof callStore {
  return (_address, _path, request, { timeoutMs }) => {
    const { marks, storeId } = rutilepb.RecallRequest.decode(request);
    const store = cluster.byId(toNumberSaturating(storeId));
    if (store === undefined) return Promise.resolve("gone");
    return new Promise((resolve) => {
      callOver<Uint8Array>(cluster.network, {
        ...{ from, to: store.host, kind: "recall", text: "", timeoutUs: timeoutMs * 1000 },
        work: (answer) =>
          store.process?.recall(marks === null ? undefined : marksFromPb(marks), (memory) =>
            answer(rutilepb.StoreMemory.encode(storeMemoryToPb(memory)).finish()),
          ),
        done: (response) => resolve(response ?? "silent"),
      });
    });
  };
}
