/**
 * meta_storagepb.MetaStorage: the keys of the etcd API for clients of PD. Refusals are answers with an
 * error in the header, as in PD.
 * Source: pd pkg/mcs/metastorage/server/grpc_service.go.
 */
import { type ServerWritableStream, type ServiceError, status } from "@grpc/grpc-js";
import { rethrowAssertion } from "../../../base/index.js";
import {
  etcdserverpb,
  fromBigInt,
  isZero,
  meta_storagepb,
  type mvccpb,
  toBigInt,
  type Wire64,
} from "../../../format/pb/index.js";
import type { EtcdStore } from "../../storage/index.js";
import type { EtcdChanges } from "../etcd/changes.js";
import type { EtcdKvHandlers } from "../etcd/kv_service.js";
import { PacedStream } from "../etcd/paced_stream.js";
import { StreamWatches } from "../etcd/watches.js";
import { mismatch, statusError } from "./header.js";
import { failureOf, type Handlers } from "./unary.js";

interface WithHeader {
  readonly header: { readonly clusterId: Wire64 } | null;
}

/** Returns the error of a request for another cluster. Clients may leave the cluster id out. */
function wrongCluster(clusterId: bigint, { header }: WithHeader): ServiceError | undefined {
  return header === null || isZero(header.clusterId) ? undefined : mismatch(clusterId, header);
}

/** As in PD, an answer has keys and values, without revisions. */
const pairOf = ({ key, value }: mvccpb.IKeyValue): meta_storagepb.IKeyValue => ({ key, value });

const { ErrorType } = meta_storagepb;

/** Returns the unary methods of meta_storagepb.MetaStorage, which call those of etcd's KV service. */
export function metaStorageHandlers(clusterId: bigint, kv: EtcdKvHandlers): Handlers<"meta_storagepb.MetaStorage"> {
  const id = fromBigInt(clusterId);
  /** Runs a request of etcd's KV service and translates its answer. */
  const answer = async <T extends { header?: etcdserverpb.IResponseHeader | null | undefined }, R>(
    request: WithHeader,
    run: () => T | Promise<T>,
    translated: (response: T) => R,
  ): Promise<R & { header: meta_storagepb.IResponseHeader }> => {
    const wrong = wrongCluster(clusterId, request);
    if (wrong !== undefined) throw wrong;
    try {
      const response = await run();
      const header = { clusterId: id, revision: response.header?.revision ?? 0 };
      return { ...translated(response), header };
    } catch (error) {
      rethrowAssertion(error);
      const { details } = failureOf(error);
      const header = { clusterId: id, error: { type: ErrorType.UNKNOWN, message: details } };
      return { header } as R & { header: meta_storagepb.IResponseHeader };
    }
  };
  return {
    Get: (request) => {
      const { key, limit, rangeEnd, revision } = request;
      const wanted = new etcdserverpb.RangeRequest({ key, rangeEnd, limit, revision });
      return answer(
        request,
        () => kv.Range(wanted),
        ({ count, kvs, more }) => ({ count, more, kvs: (kvs ?? []).map(pairOf) }),
      );
    },
    Put: (request) => {
      const { key, lease, prevKv, value } = request;
      const wanted = new etcdserverpb.PutRequest({ key, value, lease, prevKv });
      return answer(
        request,
        () => kv.Put(wanted),
        ({ prevKv: old }) => (old ? { prevKv: pairOf(old) } : {}),
      );
    },
    Delete: (request) => {
      const { key, prevKv, rangeEnd } = request;
      const wanted = new etcdserverpb.DeleteRangeRequest({ key, rangeEnd, prevKv });
      return answer(
        request,
        () => kv.DeleteRange(wanted),
        ({ deleted, prevKvs }) => ({ deleted, prevKvs: (prevKvs ?? []).map(pairOf) }),
      );
    },
  };
}

type WatchCall = ServerWritableStream<meta_storagepb.WatchRequest, meta_storagepb.IWatchResponse>;

/** Returns MetaStorage/Watch: the events of one watch, until the client leaves or it cannot go on. */
export function metaStorageWatch(clusterId: bigint, store: EtcdStore, changes: EtcdChanges) {
  return (call: WatchCall): void => {
    const { request } = call;
    const wrong = wrongCluster(clusterId, request);
    if (wrong !== undefined) {
      call.emit("error", wrong);
      return;
    }
    const header = () => ({
      clusterId: fromBigInt(clusterId),
      revision: fromBigInt(changes.revision),
    });
    const stream = new PacedStream<meta_storagepb.IWatchResponse>(call, () => watches.pump());
    const fail = (compactRevision: Wire64, reason: string): void => {
      const start = toBigInt(request.startRevision);
      const isCompacted = !isZero(compactRevision);
      const message = isCompacted
        ? `required watch revision: ${start} is smaller than current compact/min revision ${compactRevision}.`
        : `watch channel meet other error ${reason}.`;
      const type = isCompacted ? ErrorType.DATA_COMPACTED : ErrorType.UNKNOWN;
      const error = { type, message };
      stream.send({ header: { ...header(), error }, compactRevision }, message.length);
      call.emit("error", statusError(status.UNKNOWN, reason));
    };
    const watches = new StreamWatches(store, changes, {
      get isFree() {
        return stream.isFree;
      },
      send: ({ cancelReason, canceled, compactRevision, events }, bytes) => {
        const reason = cancelReason ?? "etcdserver: mvcc: required revision has been compacted";
        if (canceled) fail(compactRevision ?? 0, reason);
        else if (events) stream.send({ header: header(), events }, bytes);
      },
    });
    const stopListening = changes.listen(() => watches.pump());
    call.on("cancelled", stopListening);
    call.on("close", stopListening);
    const { key, prevKv, rangeEnd, startRevision } = request;
    const wanted = { key, rangeEnd, startRevision, prevKv };
    watches.create(new etcdserverpb.WatchCreateRequest(wanted));
    watches.pump();
  };
}
