/** The marks of timestamps, the etcd API, GC, keyspaces and restores, and how each follows the stores. */
import { rethrowAssertion } from "../../../base/index.js";
import { restoreMark } from "../../../format/region/index.js";
import { REVISION_LEAP } from "../../id/index.js";
import type { EtcdStore } from "../../storage/index.js";
import type { RestoringMark } from "../backup/restoring.js";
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
  readonly restoring: RestoringMark;
}

export function markedState(parts: MarkedParts): MarkedState {
  const { gc, keyspaces, kvWriter, restoring, store, tso } = parts;
  return {
    async marks() {
      const inMemory = {
        etcdRevision: store.revision,
        keyspaces: keyspaces.marks,
        ...restoreMark(restoring.times),
      };
      // This waits for all saves so far, and so for those of what was just read.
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
      if (marks.restore !== undefined) restoring.adopt(marks.restore);
    },
  };
}
