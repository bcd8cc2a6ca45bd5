/**
 * backup.Backup: one request, and a response for each range that this store has backed up or could not.
 * If S3 fails, BR 8.5 retries indefinitely, and logs the reason only when a store gives up, which can take minutes.
 * The methods for backups by disk snapshots are UNIMPLEMENTED. Source: tikv components/backup/src/service.rs.
 */
import type { ServerWritableStream, UntypedServiceImplementation } from "@grpc/grpc-js";
import { errorMessage, type Logger, logAssertion } from "../../../base/index.js";
import { API_VERSION } from "../../../format/codec/index.js";
import { type backup, fromBigInt } from "../../../format/pb/index.js";
import { pacedWrite } from "../../../rpc/net/index.js";
import type { BackupPiece } from "../../br/index.js";
import { rawCf } from "../../raw/index.js";
import type { BackupFailure, BackupRequest, Storage } from "../../storage/index.js";
import { regionErrorToProto } from "../error_map.js";
import { type GrpcStatus, SERVER_DRAINING } from "../grpc_status.js";
import { txnErrorText } from "../txn/error_text.js";
import { keyErrorToProto } from "../txn/key_error.js";
import { backupRequestOf } from "./requests.js";

type BackupStream = ServerWritableStream<backup.BackupRequest, backup.IBackupResponse>;

/**
 * How often an error that is only a message is reported. BR 8.5 asks for missing ranges in rounds without a limit, and
 * ends at an unknown message only when one store has sent eleven in a round. TiKV gets there by failing each of its
 * regions, but a store may lead a single one. BR still asks again if the message has its words for a broken connection.
 * Source: tidb br/pkg/backup/client.go RunLoop, br/pkg/utils/error_handling.go.
 */
const FAILURE_REPORTS = 11;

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

/** BR asks again after a lock or a region error. */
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

async function respond(stream: BackupStream, response: backup.IBackupResponse): Promise<void> {
  const { error } = response;
  const isFailure = error != null && error.regionError == null && error.kvError == null;
  for (let left = isFailure ? FAILURE_REPORTS : 1; left > 0; left--) await pacedWrite(stream, response);
}

/** Fails a whole request. A gRPC status would not do: BR 8.5 repeats a failed call without a limit. */
async function refuse(stream: BackupStream, msg: string, logger: Logger): Promise<undefined> {
  // BR 8.5 does not show the message.
  logger.warn("backup failed", { cause: msg });
  await respond(stream, { error: { msg } });
}

/** Returns the status of a call that BR should repeat. */
async function serve(storage: Storage, stream: BackupStream, logger: Logger): Promise<GrpcStatus | undefined> {
  const { apiVersion: own } = storage.batch;
  const named = rawCf(stream.request.cf, API_VERSION.V1);
  if ("error" in named) return refuse(stream, named.error, logger);
  const parsed = backupRequestOf(stream.request, named.cf, own);
  if (!parsed.ok) return refuse(stream, parsed.error, logger);
  const request = parsed.value;
  const apiVersion = request.selection.kind === "raw" ? request.selection.fileVersion : own;
  const isFinished = await storage.backup.run(request, stream, (report) => {
    const { end: endKey, start: startKey } = report.ok ? report.value : report.error;
    const outcome = report.ok ? { files: filesOf(report.value, request) } : { error: errorOf(report.error) };
    return respond(stream, { startKey, endKey, apiVersion, ...outcome });
  });
  return isFinished ? undefined : SERVER_DRAINING;
}

/** Returns the methods. */
export function backupHandlers(storage: Storage, logger: Logger): UntypedServiceImplementation {
  return {
    backup: (stream: BackupStream): void => {
      void serve(storage, stream, logger)
        .catch((error: unknown) => {
          logAssertion(logger, error);
          return refuse(stream, errorMessage(error), logger);
        })
        .then((failure) => (failure === undefined ? stream.end() : stream.emit("error", failure)));
    },
  };
}
