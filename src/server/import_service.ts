/**
 * import_sstpb.ImportSST: what TiDB needs to build an index or to import a table. There are no files, so
 * methods that upload or download them are UNIMPLEMENTED; see storage/import/importer.ts.
 * Source: tikv src/import/sst_service.rs, tidb pkg/ingestor/ingestctrl/region_job.go.
 */
import { setImmediate as nextTurn } from "node:timers/promises";
import type {
  ServerReadableStream,
  ServerUnaryCall,
  ServerWritableStream,
  sendUnaryData,
  UntypedServiceImplementation,
} from "@grpc/grpc-js";
import { errorMessage, toHex } from "../base/index.js";
import { keyFromRaw, keyToRaw } from "../codec/index.js";
import { pacedWrite } from "../net/index.js";
import { fromBigInt, import_sstpb, toBigInt, toNearestNumber } from "../pb/index.js";
import type { Importer, Load, Reply, StorageError } from "../storage/index.js";
import type { ImportedPair } from "../txn/index.js";
import { requestContext } from "./context.js";
import { regionErrorToProto } from "./error_map.js";
import { internal } from "./grpc_status.js";
import { encodedBound } from "./txn/requests.js";

type WriteStream = ServerReadableStream<import_sstpb.WriteRequest, import_sstpb.IWriteResponse>;
type DuplicateStream = ServerWritableStream<
  import_sstpb.DuplicateDetectRequest,
  import_sstpb.IDuplicateDetectResponse
>;

const UUID_BYTES = 16;

function pairOf({ key, op, value }: import_sstpb.Pair): ImportedPair {
  return { key: keyFromRaw(key), value: op === import_sstpb.Pair.OP.Delete ? undefined : value };
}

function begin(
  importer: Importer,
  { context, meta }: import_sstpb.WriteRequest,
  caller: WriteStream,
): Reply<Load> {
  if (meta?.uuid.length !== UUID_BYTES) {
    const message = `the first message needs a meta with a uuid of ${UUID_BYTES} bytes`;
    return { ok: false, error: { type: "key", message } };
  }
  return importer.begin({
    regionId: toNearestNumber(meta.regionId),
    confVer: toNearestNumber(meta.regionEpoch?.confVer ?? 0),
    version: toNearestNumber(meta.regionEpoch?.version ?? 0),
    apiVersion: meta.apiVersion,
    txnSource: toBigInt(context?.txnSource ?? 0),
    caller,
  });
}

/**
 * An error in the answer of any replica ends the loader's whole job. An answer without metas is ignored
 * if it is a follower's; after the leader's the loader asks PD for the region and writes again.
 */
function failedWrite(error: StorageError): import_sstpb.IWriteResponse {
  if (error.type === "key") return { error: { message: error.message } };
  const { kind, message } = error.error;
  const isFinal = kind === "diskFull" || kind === "raftEntryTooLarge";
  return isFinal ? { error: { message, storeError: regionErrorToProto(error.error) } } : {};
}

/** Reads the stream to its end even after a failure: a loader takes an early answer for an error. */
async function write(
  importer: Importer,
  stream: WriteStream,
): Promise<import_sstpb.IWriteResponse> {
  let meta: import_sstpb.SSTMeta | null = null;
  let load: Reply<Load> | undefined;
  const requests: AsyncIterable<import_sstpb.WriteRequest> = stream.iterator({
    destroyOnReturn: false,
  });
  for await (const request of requests) {
    if (load === undefined) {
      ({ meta } = request);
      load = begin(importer, request, stream);
    } else if (load.ok && request.batch) {
      const { commitTs, pairs } = request.batch;
      const added: Reply<void> = await load.value.add(toBigInt(commitTs), pairs.map(pairOf));
      if (!added.ok) load = added;
    }
  }
  if (load?.ok === false) return failedWrite(load.error);
  if (load === undefined || meta === null || stream.cancelled) return {};
  const finished = await importer.finish(load.value, meta.uuid);
  return finished.ok ? { metas: [{ ...meta, cfName: "write" }] } : failedWrite(finished.error);
}

/** The pairs are in the log already, whatever has become of the region since. */
function ingest(
  importer: Importer,
  metas: readonly import_sstpb.SSTMeta[],
): import_sstpb.IIngestResponse {
  const missing = metas.find(({ uuid }) => !importer.isComplete(uuid));
  if (missing === undefined) return {};
  const id = toHex(missing.uuid.subarray(0, UUID_BYTES));
  return { error: { message: `sst ${id} was not written through this store` } };
}

async function duplicateDetect(importer: Importer, stream: DuplicateStream): Promise<void> {
  const { context, endKey, keyOnly, minCommitTs } = stream.request;
  const ctx = requestContext(context);
  const wanted = { endKey: encodedBound(endKey), minCommitTs: toBigInt(minCommitTs), keyOnly };
  let startKey: Uint8Array | undefined = keyFromRaw(stream.request.startKey);
  while (startKey !== undefined && !stream.cancelled) {
    const page = await importer.duplicates(ctx, { startKey, ...wanted });
    if (!page.ok) {
      const { error } = page;
      if (error.type === "key") stream.write({ keyError: { message: error.message } });
      else stream.write({ regionError: regionErrorToProto(error.error) });
      return;
    }
    const pairs = page.value.duplicates.map(({ commitTs, key, value }) => {
      return { key: keyToRaw(key), value, commitTs: fromBigInt(commitTs) };
    });
    if (pairs.length > 0) await pacedWrite(stream, { pairs });
    startKey = page.value.nextKey;
    await nextTurn();
  }
}

type Respond<R> = sendUnaryData<R>;
type IngestCall<Q> = ServerUnaryCall<Q, import_sstpb.IIngestResponse>;

/** Returns the methods. */
export function importHandlers(importer: Importer): UntypedServiceImplementation {
  /** These tune RocksDB for files that are ingested. */
  const nothingToDo = (_call: unknown, respond: Respond<object>): void => respond(null, {});
  return {
    Write: (stream: WriteStream, respond: Respond<import_sstpb.IWriteResponse>): void => {
      write(importer, stream).then(
        (response) => respond(null, response),
        (error: unknown) => respond(internal(errorMessage(error))),
      );
    },
    Ingest: (
      { request: { sst } }: IngestCall<import_sstpb.IngestRequest>,
      respond: Respond<import_sstpb.IIngestResponse>,
    ): void => respond(null, ingest(importer, sst === null ? [] : [sst])),
    MultiIngest: (
      { request }: IngestCall<import_sstpb.MultiIngestRequest>,
      respond: Respond<import_sstpb.IIngestResponse>,
    ): void => respond(null, ingest(importer, request.ssts)),
    DuplicateDetect: (stream: DuplicateStream): void => {
      duplicateDetect(importer, stream).then(
        () => stream.end(),
        (error: unknown) => stream.emit("error", internal(errorMessage(error))),
      );
    },
    SwitchMode: nothingToDo,
    AddForcePartitionRange: nothingToDo,
    RemoveForcePartitionRange: nothingToDo,
  };
}
