/** Turns the requests of BR into what storage takes. A request that makes no sense gives a message. */

import { EMPTY_BYTES, err, type KeyRange, KIB, ok, type Result } from "../../../base/index.js";
import type { StorageLocation } from "../../../engine/external_storage/index.js";
import { API_VERSION, type ApiVersion, rangeModeOf, TS_MAX } from "../../../format/codec/index.js";
import {
  backup,
  encryptionpb,
  import_sstpb,
  toBigInt,
  toNearestNumber,
  toNumberSaturating,
} from "../../../format/pb/index.js";
import type { Compression } from "../../../format/sst/index.js";
import { type Cipher, cipherProblem, type Download } from "../../br/index.js";
import { apiVersionName } from "../../raw/index.js";
import type { BackupRequest, SstMeta } from "../../storage/index.js";
import { txnContext } from "../txn/context.js";

export const UUID_BYTES = 16;
/** A store remembers thousands of downloads, so each must be small. */
const DOWNLOAD_REQUEST_BYTES_MAX = 64 * KIB;

const { EncryptionMethod } = encryptionpb;
const KEY_BITS: Readonly<Record<number, Cipher["bits"]>> = {
  [EncryptionMethod.AES128_CTR]: 128,
  [EncryptionMethod.AES192_CTR]: 192,
  [EncryptionMethod.AES256_CTR]: 256,
};

/** All other numbers mean LZ4, as in TiKV. */
const COMPRESSIONS: Readonly<Record<number, Compression>> = {
  [backup.CompressionType.SNAPPY]: "snappy",
  [backup.CompressionType.ZSTD]: "zstd",
};

function locationOf(backend: backup.StorageBackend | null): Result<StorageLocation, string> {
  if (backend?.noop) return ok({ kind: "noop" });
  if (backend?.local) return ok({ kind: "local", path: backend.local.path });
  if (!backend?.s3) {
    const given = backend?.backend === undefined ? "a request without storage" : backend.backend;
    return err(`Rutile does not serve ${given}; use local:// or s3://`);
  }
  const { accessKey, secretAccessKey, sessionToken, roleArn, profile } = backend.s3;
  if (roleArn !== "" || (profile !== "" && accessKey === "")) {
    return err("Rutile assumes no roles and reads no profiles for S3; give it access keys");
  }
  const { bucket, endpoint, forcePathStyle, prefix, region } = backend.s3;
  const { acl, sse, sseKmsKeyId, storageClass } = backend.s3;
  return ok({
    kind: "s3",
    ...{ endpoint, region, bucket, prefix, forcePathStyle },
    ...{ accessKey, secretAccessKey, sessionToken, storageClass, acl, sse, sseKmsKeyId },
  });
}

function cipherOf(info: backup.CipherInfo | null, iv?: Uint8Array): Result<Cipher | undefined, string> {
  const method = info?.cipherType ?? EncryptionMethod.UNKNOWN;
  const isPlain = method === EncryptionMethod.UNKNOWN || method === EncryptionMethod.PLAINTEXT;
  if (info === null || isPlain) return ok(undefined);
  const bits = KEY_BITS[method];
  if (bits === undefined) return err(`the encryption method ${method} is not supported; use AES`);
  const cipher = { bits, key: Uint8Array.from(info.cipherKey) };
  const problem = cipherProblem(cipher, iv);
  return problem === undefined ? ok(cipher) : err(problem);
}

function rangesOf(request: backup.BackupRequest): readonly KeyRange[] {
  const parts = [request, ...request.sortedSubRangesGroups].flatMap(({ subRanges }) => subRanges);
  return (parts.length > 0 ? parts : [request]).map(({ endKey, startKey }) => ({
    start: Uint8Array.from(startKey),
    end: Uint8Array.from(endKey),
  }));
}

function selectionOf(
  request: backup.BackupRequest,
  ranges: readonly KeyRange[],
  cf: "default" | "lock" | "write",
  storeVersion: ApiVersion,
): Result<BackupRequest["selection"], string> {
  if (!request.isRawKv) {
    const [startTs, endTs] = [toBigInt(request.startVersion), toBigInt(request.endVersion)];
    if (endTs === 0n || endTs === TS_MAX || startTs > endTs) {
      return err(`a backup from version ${startTs} to ${endTs} makes no sense; take its end from PD`);
    }
    const { committedLocks, resolvedLocks } = txnContext(request.context);
    return ok({
      kind: "txn",
      startTs,
      endTs,
      bypassLocks: resolvedLocks,
      // Their values are copied as committed at the backup's timestamp. TiKV reports such a lock instead.
      accessLocks: committedLocks,
    });
  }
  const asked: number = request.dstApiVersion;
  if (asked !== storeVersion && asked !== API_VERSION.V2) {
    const [own, wanted] = [storeVersion, asked].map(apiVersionName);
    return err(`invalid backup version, cur: ${own}, dst: ${wanted}; ask for ${own} or V2`);
  }
  const isV2 = storeVersion === API_VERSION.V2;
  if (isV2 && ranges.some(({ end, start }) => rangeModeOf(storeVersion, start, end) !== "raw")) {
    return err('in API V2, both ends of a raw backup must lie among the keys that begin with "r"');
  }
  if (asked === API_VERSION.V2 && cf !== "default") return err(`API V2 has no raw pairs in cf ${cf}`);
  return ok({ kind: "raw", cf, storeVersion, fileVersion: asked as ApiVersion });
}

export function backupRequestOf(
  request: backup.BackupRequest,
  cf: "default" | "lock" | "write",
  storeVersion: ApiVersion,
): Result<BackupRequest, string> {
  const ranges = rangesOf(request);
  const selection = selectionOf(request, ranges, cf, storeVersion);
  if (!selection.ok) return selection;
  const location = locationOf(request.storageBackend);
  if (!location.ok) return location;
  const cipher = cipherOf(request.cipherInfo);
  if (!cipher.ok) return cipher;
  return ok({
    ranges,
    selection: selection.value,
    location: location.value,
    cipher: cipher.value,
    compression: COMPRESSIONS[request.compressionType] ?? "lz4",
    compressionLevel: request.compressionLevel,
    rateLimit: toNumberSaturating(request.rateLimit),
    replicaRead: request.replicaRead,
  });
}

export function sstMetaOf(meta: import_sstpb.SSTMeta): SstMeta {
  return {
    uuid: meta.uuid,
    cf: meta.cfName === "" ? "default" : meta.cfName,
    regionId: toNearestNumber(meta.regionId),
    confVer: toNearestNumber(meta.regionEpoch?.confVer ?? 0),
    version: toNearestNumber(meta.regionEpoch?.version ?? 0),
    range: { start: meta.range?.start ?? EMPTY_BYTES, end: meta.range?.end ?? EMPTY_BYTES },
    apiVersion: meta.apiVersion,
  };
}

/** The result owns its bytes: those of the request are views into a whole message. */
export function downloadOf(request: import_sstpb.DownloadRequest): Result<readonly [SstMeta, Download], string> {
  const { name, rewriteRule: rule, sst } = request;
  if (sst?.uuid.length !== UUID_BYTES) return err(`a download needs a uuid of ${UUID_BYTES} bytes`);
  if (import_sstpb.DownloadRequest.encode(request).finish().length > DOWNLOAD_REQUEST_BYTES_MAX) {
    return err(`the request for a download has more than ${DOWNLOAD_REQUEST_BYTES_MAX} bytes`);
  }
  const meta = sstMetaOf(sst);
  const { cf, range } = meta;
  if (cf !== "default" && cf !== "write") return err(`${name}: cf ${cf} cannot be restored`);
  const location = locationOf(request.storageBackend);
  if (!location.ok) return location;
  const cipher = cipherOf(request.cipherInfo, sst.cipherIv);
  if (!cipher.ok) return err(`${name}: ${cipher.error}`);
  const own = (bytes: Uint8Array = EMPTY_BYTES): Uint8Array => Uint8Array.from(bytes);
  const download: Download = {
    ...{ name, cf, location: location.value, cipher: cipher.value, cipherIv: own(sst.cipherIv) },
    length: toNumberSaturating(sst.length),
    isRaw: request.isRawKv,
    range: { start: own(range.start), end: own(range.end) },
    isEndExclusive: sst.endKeyExclusive,
    rule: {
      isOnUserKeys: request.requestType === import_sstpb.DownloadRequestType.Keyspace,
      oldPrefix: own(rule?.oldKeyPrefix),
      newPrefix: own(rule?.newKeyPrefix),
      newTs: toBigInt(rule?.newTimestamp ?? 0),
      ignoreAfterTs: toBigInt(rule?.ignoreAfterTimestamp ?? 0),
      ignoreBeforeTs: toBigInt(rule?.ignoreBeforeTimestamp ?? 0),
    },
  };
  return ok([meta, download]);
}
