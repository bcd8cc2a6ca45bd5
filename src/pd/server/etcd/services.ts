/** All services that show the keys of the etcd API, put together so that nobody sees what is not on disk. */
import type { UntypedServiceImplementation } from "@grpc/grpc-js";
import { fromBigInt, fromSignedBigInt, type ServiceName } from "../../../format/pb/index.js";
import type { EtcdStore } from "../../storage/index.js";
import type { GcManager } from "../gc_manager.js";
import { metaStorageHandlers, metaStorageWatch } from "../grpc/meta_storage.js";
import type { Handlers } from "../grpc/unary.js";
import type { KvWriter } from "../kv_writer.js";
import type { Membership } from "../member.js";
import type { EtcdChanges } from "./changes.js";
import { etcdKvHandlers } from "./kv_service.js";
import { etcdLeaseHandlers } from "./lease_service.js";
import type { Lessor } from "./lessor.js";
import { LockQueue } from "./lock_queue.js";
import { electionService, lockService } from "./lock_services.js";
import { etcdCluster, etcdMaintenance } from "./members.js";
import { etcdSnapshot } from "./snapshot.js";
import { etcdStreams } from "./stream_services.js";

export interface EtcdServicesDeps {
  readonly clusterId: bigint;
  readonly membership: Membership;
  readonly store: EtcdStore;
  readonly changes: EtcdChanges;
  readonly lessor: Lessor;
  readonly kvWriter: KvWriter;
  readonly gc: GcManager;
}

export type NamedService = readonly [ServiceName, UntypedServiceImplementation];

/** Returns the services of etcd and MetaStorage; `unary` serves the unary methods of one. */
export function etcdServices(
  { changes, clusterId, gc, lessor, membership, kvWriter, store }: EtcdServicesDeps,
  unary: <S extends ServiceName>(name: S, handlers: Handlers<S>) => readonly [S, UntypedServiceImplementation],
): readonly NamedService[] {
  const headerAt = (revision: bigint) => ({
    clusterId: fromBigInt(clusterId),
    memberId: fromBigInt(membership.self().id),
    revision: fromSignedBigInt(revision),
    raftTerm: 1,
  });
  // An answer to a request may show what is not on disk yet, and waits for it.
  const header = () => headerAt(store.revision);
  const deps = { gc, header, lessor, membership, kvWriter, store };
  const streams = etcdStreams({ ...deps, changes, header: () => headerAt(changes.revision) });
  const lockQueue = new LockQueue({ changes, lessor, kvWriter, store });
  const kv = etcdKvHandlers(deps);
  /** Serves unary methods, and streams beside them. */
  const serve = <S extends ServiceName>(
    name: S,
    handlers: Handlers<S>,
    more: UntypedServiceImplementation = {},
  ): NamedService => [name, { ...unary(name, durable(kvWriter, handlers))[1], ...more }];
  return [
    serve("etcdserverpb.KV", kv),
    serve("etcdserverpb.Lease", etcdLeaseHandlers(lessor, store, header), streams.lease),
    serve("etcdserverpb.Cluster", etcdCluster(deps)),
    serve("etcdserverpb.Maintenance", etcdMaintenance(deps), { Snapshot: etcdSnapshot(deps) }),
    ["etcdserverpb.Watch", streams.watch],
    ["v3lockpb.Lock", lockService({ header, kvWriter, lockQueue })],
    ["v3electionpb.Election", electionService({ header, kvWriter, lockQueue })],
    serve("meta_storagepb.MetaStorage", metaStorageHandlers(clusterId, kv), {
      Watch: metaStorageWatch(clusterId, store, changes),
    }),
  ];
}

type AnyHandler = (request: unknown) => unknown;

/**
 * Returns handlers whose answers leave when everything that they may show is on disk. After a crash PD
 * would not know the rest, and a client that goes on from a revision that was lost would miss the next
 * change of that number.
 */
function durable<S extends ServiceName>(kvWriter: KvWriter, handlers: Handlers<S>): Handlers<S> {
  const wrapped = Object.entries(handlers).map(([method, handler]) => {
    const answer = async (request: unknown): Promise<unknown> => {
      const response = await (handler as AnyHandler)(request);
      await kvWriter.settled();
      return response;
    };
    return [method, answer] as const;
  });
  return Object.fromEntries(wrapped) as Handlers<S>;
}
