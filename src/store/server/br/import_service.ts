/**
 * import_sstpb.ImportSST: bulk loads, by which TiDB builds an index and Lightning imports a table, and the
 * downloads of a restore. Upload and the methods for log backups are UNIMPLEMENTED. See storage/import.
 * Two warnings of the tools are harmless: BR's "failed to reset speed limit" after a store was down, and Lightning's
 * EpochNotMatch after it has split a region itself.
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
import { errorMessage, type Logger, logAssertion } from "../../../base/index.js";
import { keyFromRaw, keyToRaw } from "../../../format/codec/index.js";
import { fromBigInt, import_sstpb, type kvrpcpb, toBigInt, toNumberSaturating } from "../../../format/pb/index.js";
import { pacedWrite } from "../../../rpc/net/index.js";
import type { Caller, Importer, Load, Reply, StorageError } from "../../storage/index.js";
import type { ImportedPair } from "../../txn/index.js";
import { requestContext } from "../context.js";
import { asRegionError, regionErrorToProto } from "../error_map.js";
import { internal } from "../grpc_status.js";
import { encodedBound } from "../txn/requests.js";
import { downloadOf, sstMetaOf, UUID_BYTES } from "./requests.js";

/** A message of Write or of RawWrite. */
interface LoadRequest<B> extends Pick<import_sstpb.WriteRequest, "context" | "meta"> {
  readonly batch: B | null;
}

/** What differs between the two. */
interface LoadKind<B> {
  readonly cfName: string;
  readonly add: (load: Load, batch: B) => Promise<Reply<void>>;
}

type LoadStream<B> = ServerReadableStream<LoadRequest<B>, import_sstpb.IWriteResponse>;
type DuplicateStream = ServerWritableStream<import_sstpb.DuplicateDetectRequest, import_sstpb.IDuplicateDetectResponse>;

function pairOf(key: Uint8Array, { op, value }: import_sstpb.Pair): ImportedPair {
  return { key, value: op === import_sstpb.Pair.OP.Delete ? undefined : value };
}

const TXN_LOAD: LoadKind<import_sstpb.WriteBatch> = {
  cfName: "write",
  add: (load, { commitTs, pairs }) =>
    load.add(
      toBigInt(commitTs),
      pairs.map((pair) => pairOf(keyFromRaw(pair.key), pair)),
    ),
};

const RAW_LOAD: LoadKind<import_sstpb.RawWriteBatch> = {
  cfName: "default",
  add: (load, { pairs, ts, ttl }) =>
    load.addRaw({
      pairs: pairs.map((pair) => pairOf(pair.key, pair)),
      ts: toBigInt(ts),
      ttl: toBigInt(ttl),
    }),
};

const NO_META = `the first message needs a meta with a uuid of ${UUID_BYTES} bytes`;

function begin(importer: Importer, { context, meta }: LoadRequest<unknown>, caller: Caller): Reply<Load> {
  if (meta?.uuid.length !== UUID_BYTES) {
    return { ok: false, error: { type: "key", message: NO_META } };
  }
  return importer.begin({
    txnSource: toBigInt(context?.txnSource ?? 0),
    caller,
    ...sstMetaOf(meta),
  });
}

/**
 * An error in the answer of any replica ends the loader's whole job. So a changed region or leader is none:
 * the Ingest reports it, as in TiKV 7.1. Later ones refuse another epoch here, which only later loaders expect.
 * Lightning warns of the Ingest's EpochNotMatch after its own splits, and retries.
 */
function failedWrite(error: StorageError): import_sstpb.IWriteResponse {
  if (error.type === "key") return { error: { message: error.message } };
  const { kind, message } = error.error;
  const isFinal = kind === "diskFull" || kind === "raftEntryTooLarge";
  return isFinal ? { error: { message, storeError: regionErrorToProto(error.error) } } : {};
}

/**
 * Reads the stream to its end even after a failure: a loader takes an early answer for an error. The answer
 * names the file also after a failure. Without one Lightning 7.1 gives up, and client-java, which never reads
 * `error`, ingests no files and reports success.
 */
async function write<B>(
  importer: Importer,
  stream: LoadStream<B>,
  { add, cfName }: LoadKind<B>,
): Promise<import_sstpb.IWriteResponse> {
  let meta: import_sstpb.SSTMeta | null = null;
  let load: Reply<Load> | undefined;
  const requests: AsyncIterable<LoadRequest<B>> = stream.iterator({ destroyOnReturn: false });
  for await (const request of requests) {
    if (load === undefined) {
      ({ meta } = request);
      load = begin(importer, request, stream);
    } else if (load.ok && request.batch) {
      const added: Reply<void> = await add(load.value, request.batch);
      if (!added.ok) load = added;
    }
  }
  if (stream.cancelled) return {};
  if (load === undefined || meta === null) return { error: { message: NO_META } };
  const metas = [{ ...meta, cfName }];
  // `finish` would remember the uuid, however long it is.
  if (meta.uuid.length !== UUID_BYTES) return { metas, error: { message: NO_META } };
  const finished = await importer.finish(sstMetaOf(meta), load);
  return { metas, ...(!finished.ok && failedWrite(finished.error)) };
}

async function download(
  importer: Importer,
  call: ServerUnaryCall<import_sstpb.DownloadRequest, unknown>,
): Promise<import_sstpb.IDownloadResponse> {
  const parsed = downloadOf(call.request);
  if (!parsed.ok) return { error: { message: parsed.error } };
  const reply = await importer.downloads.download(...parsed.value, call);
  if (reply.ok) {
    const { entries, firstKey: start, lastKey: end } = reply.value;
    return entries === 0 ? { isEmpty: true } : { range: { start, end } };
  }
  const storeError = asRegionError(reply.error);
  return {
    error: {
      message: storeError.message ?? "",
      ...(reply.error.type === "region" && { storeError }),
    },
  };
}

async function ingest(
  importer: Importer,
  call: ServerUnaryCall<{ readonly context: kvrpcpb.Context | null }, unknown>,
  metas: readonly import_sstpb.SSTMeta[],
): Promise<import_sstpb.IIngestResponse> {
  if (metas.some(({ uuid }) => uuid.length !== UUID_BYTES)) {
    return { error: { message: `an sst needs a uuid of ${UUID_BYTES} bytes` } };
  }
  const reply = await importer.ingest(requestContext(call.request.context), metas.map(sstMetaOf), call);
  return reply.ok ? {} : { error: asRegionError(reply.error) };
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

type Call<Q> = ServerUnaryCall<Q, unknown>;

/** Returns a method with one answer. */
function answering<C>(
  logger: Logger,
  serve: (call: C) => object | Promise<object>,
): (call: C, respond: sendUnaryData<object>) => void {
  return (call, respond) => {
    Promise.resolve(serve(call)).then(
      (response) => respond(null, response),
      (error: unknown) => {
        logAssertion(logger, error);
        respond(internal(errorMessage(error)));
      },
    );
  };
}

/** Returns the methods. */
export function importHandlers(importer: Importer, logger: Logger): UntypedServiceImplementation {
  /** In TiKV, these tune RocksDB for files that it ingests. */
  const nothingToDo = answering(logger, (_call: unknown) => ({}));
  let mode: number = import_sstpb.SwitchMode.Normal;
  return {
    Write: answering(logger, (stream: LoadStream<import_sstpb.WriteBatch>) => write(importer, stream, TXN_LOAD)),
    RawWrite: answering(logger, (stream: LoadStream<import_sstpb.RawWriteBatch>) => write(importer, stream, RAW_LOAD)),
    Download: answering(logger, (call: Call<import_sstpb.DownloadRequest>) => download(importer, call)),
    Ingest: answering(logger, (call: Call<import_sstpb.IngestRequest>) =>
      ingest(importer, call, call.request.sst === null ? [] : [call.request.sst]),
    ),
    MultiIngest: answering(logger, (call: Call<import_sstpb.MultiIngestRequest>) =>
      ingest(importer, call, call.request.ssts),
    ),
    SetDownloadSpeedLimit: answering(logger, ({ request }: Call<import_sstpb.SetDownloadSpeedLimitRequest>) => {
      const ttlMs = 1000 * toNumberSaturating(request.ttlSeconds);
      importer.downloads.setSpeedLimit(toNumberSaturating(request.speedLimit), ttlMs);
      return {};
    }),
    DuplicateDetect: (stream: DuplicateStream): void => {
      duplicateDetect(importer, stream).then(
        () => stream.end(),
        (error: unknown) => {
          logAssertion(logger, error);
          stream.emit("error", internal(errorMessage(error)));
        },
      );
    },
    SwitchMode: answering(logger, ({ request }: Call<import_sstpb.SwitchModeRequest>) => {
      ({ mode } = request);
      return {};
    }),
    GetMode: answering(logger, (_call: unknown) => ({ mode })),
    Compact: nothingToDo,
    AddForcePartitionRange: nothingToDo,
    RemoveForcePartitionRange: nothingToDo,
  };
}
