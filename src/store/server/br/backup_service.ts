/**
 * backup.Backup: one request, and a response for each range that this store has backed up or could not.
 * The methods for backups by disk snapshots are UNIMPLEMENTED. Source: tikv components/backup/src/service.rs.
 */
import { type ServerWritableStream, status, type UntypedServiceImplementation } from "@grpc/grpc-js";
import { errorMessage, type Logger, logAssertion } from "../../../base/index.js";
import { API_VERSION } from "../../../format/codec/index.js";
import { type backup, fromBigInt } from "../../../format/pb/index.js";
import { pacedWrite } from "../../../rpc/net/index.js";
import type { BackupPiece } from "../../br/index.js";
import { rawCf } from "../../raw/index.js";
import type { BackupFailure, BackupRequest, Storage } from "../../storage/index.js";
import { regionErrorToProto } from "../error_map.js";
import { type GrpcStatus, internal, SERVER_DRAINING } from "../grpc_status.js";
import { txnErrorText } from "../txn/error_text.js";
import { keyErrorToProto } from "../txn/key_error.js";
import { backupRequestOf } from "./requests.js";

type BackupStream = ServerWritableStream<backup.BackupRequest, backup.IBackupResponse>;

function filesOf({ fileRange, files }: BackupPiece, { selection }: BackupRequest): backup.IFile[] {
  const { endTs, startTs } = selection.kind === "txn" ? selection : { startTs: 0n, endTs: 0n };
  return files.map(({ checksum, ...file }) => ({
    ...file,
    crc64xor: fromBigInt(checksum),
    startKey: fileRange.start,
    endKey: fileRange.end,
    startVersion: fromBigInt(startTs),
    endVersion: fromBigInt(endTs),
  }));
}

/** BR asks again after a lock or a region error, and gives up at a message alone. */
function errorOf({ error }: BackupFailure): backup.IError {
  if (error.type === "region") {
    const { kind, message } = error.error;
    // A leader that has lost its quorum says so in a way that BR does not know.
    const regionError = kind === "undetermined" ? { message, staleCommand: {} } : regionErrorToProto(error.error);
    return { msg: message, regionError };
  }
  const reason = error.error;
  if (reason.kind === "keyIsLocked") return { kvError: keyErrorToProto(reason) };
  return { msg: reason.kind === "invalidRequest" ? reason.message : txnErrorText(reason) };
}

/** Returns the status of a call that does not end well. */
async function serve(storage: Storage, stream: BackupStream): Promise<GrpcStatus | undefined> {
  const { apiVersion: own } = storage.batch;
  const named = rawCf(stream.request.cf, API_VERSION.V1);
  if ("error" in named) return { code: status.UNKNOWN, details: named.error };
  const parsed = backupRequestOf(stream.request, named.cf, own);
  if (!parsed.ok) {
    stream.write({ error: { msg: parsed.error } });
    return undefined;
  }
  const request = parsed.value;
  const apiVersion = request.selection.kind === "raw" ? request.selection.fileVersion : own;
  const isFinished = await storage.backup.run(request, stream, (report) => {
    const { end: endKey, start: startKey } = report.ok ? report.value : report.error;
    const outcome = report.ok ? { files: filesOf(report.value, request) } : { error: errorOf(report.error) };
    return pacedWrite(stream, { startKey, endKey, apiVersion, ...outcome });
  });
  return isFinished ? undefined : SERVER_DRAINING;
}

/** Returns the methods. */
export function backupHandlers(storage: Storage, logger: Logger): UntypedServiceImplementation {
  return {
    backup: (stream: BackupStream): void => {
      serve(storage, stream).then(
        (failure) => (failure === undefined ? stream.end() : stream.emit("error", failure)),
        (error: unknown) => {
          logAssertion(logger, error);
          stream.emit("error", internal(errorMessage(error)));
        },
      );
    },
  };
}
