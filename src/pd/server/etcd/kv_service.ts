/**
 * etcdserverpb.KV on PD's port: where SQL nodes and GC leaders keep keys of their own. Changes and
 * answers are made in one synchronous step; answers leave when they are on disk (services.ts).
 */
import type { etcdserverpb } from "../../../format/pb/index.js";
import type { EtcdStore } from "../../storage/index.js";
import type { GcManager } from "../gc_manager.js";
import type { Handlers } from "../grpc/unary.js";
import type { KvWriter } from "../kv_writer.js";
import { EtcdKvServer } from "./kv.js";
import type { Lessor } from "./lessor.js";

export interface EtcdKvDeps {
  readonly header: () => etcdserverpb.IResponseHeader;
  readonly store: EtcdStore;
  readonly lessor: Lessor;
  readonly kvWriter: KvWriter;
  readonly gc: GcManager;
}

/** Those that MetaStorage calls are always there. */
export type EtcdKvHandlers = Handlers<"etcdserverpb.KV"> &
  Required<Pick<Handlers<"etcdserverpb.KV">, "DeleteRange" | "Put" | "Range">>;

/** Returns the methods of etcdserverpb.KV; their answers must wait for the disk. */
export function etcdKvHandlers(deps: EtcdKvDeps): EtcdKvHandlers {
  const { gc, header, lessor, kvWriter, store } = deps;
  const kv = new EtcdKvServer(store, lessor);
  /** Saves the change just made to `store`; the header carries its revision. */
  const written = <T extends object>(response: T, puts: readonly Pair[]) => {
    void kvWriter.save(store.commit());
    const whole = { ...response, header: header() };
    for (const { key, value } of puts) gc.onEtcdPut(key, value);
    return whole;
  };
  return {
    Range: (request) => ({ ...kv.range(request), header: header() }),
    Put: (request) => written(kv.put(request), [request]),
    DeleteRange: (request) => written(kv.deleteRange(request), []),
    Compact: (request) => {
      void kvWriter.save(kv.compact(request));
      return { header: header() };
    },
    Txn: (request) => {
      const { puts, response } = kv.txn(request);
      return written(response, puts);
    },
  };
}

interface Pair {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}
