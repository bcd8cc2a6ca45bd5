/** The marks of timestamps, the etcd API, GC and keyspaces, and how each follows the stores. */

import { rethrowAssertion } from "../../../base/index.js";
import { REVISION_LEAP } from "../../id/index.js";
import type { EtcdStore } from "../../storage/index.js";
import type { GcManager } from "../gc_manager.js";
import type { KeyspaceManager } from "../keyspace_manager.js";
import type { KvWriter } from "../kv_writer.js";
import type { TsoService } from "../tso.js";
import type { MarkedState } from "./keeper.js";

export interface MarkedParts {
  readonly tso: TsoService;
  readonly store: EtcdStore;
  readonly gc: GcManager;
  readonly keyspaces: KeyspaceManager;
  readonly kvWriter: KvWriter;
}

export function markedState({ gc, keyspaces, kvWriter, store, tso }: MarkedParts): MarkedState {
  return {
    async marks() {
      const inMemory = { etcdRevision: store.revision, keyspaces: keyspaces.marks };
      // This waits for all saves so far, and so for those of the revision and the keyspaces.
      const gcSafePoint = await gc.collectable();
      return { ...inMemory, gcSafePoint, timestampMs: tso.windowEndMs };
    },
    leap({ etcdRevision, timestampMs }) {
      tso.skipPast(timestampMs);
      // A leap ends all watches, so it is not repeated for a store that knows a little more.
      if (etcdRevision - store.revision < REVISION_LEAP / 2n) return;
      // `kvWriter` reports a failed write as fatal, and every answer waits for it.
      kvWriter.save(store.skipTo(etcdRevision)).catch(rethrowAssertion);
    },
    adopt(marks) {
      keyspaces.reserve(marks.keyspaces);
      gc.catchUp(marks.gcSafePoint);
    },
  };
}
