/**
 * The text of a failed backup. BR searches it for Rust's names of I/O errors, and then ends with advice on the storage.
 * Source: tidb br/pkg/utils/error_handling.go.
 */
import { errorMessage, TikvError } from "../../base/index.js";

const IO_KINDS: Readonly<Record<string, string>> = {
  "RUTILE:ExternalStorage:NotAllowed": "PermissionDenied",
  EACCES: "PermissionDenied",
  EPERM: "PermissionDenied",
  EROFS: "PermissionDenied",
  ENOENT: "NotFound",
};

/** Returns the message of an error that a backup has thrown, followed by its kind if BR knows that. */
export function backupFailureText(error: unknown): string {
  const message = errorMessage(error);
  if (!(error instanceof TikvError)) return message;
  const kind = IO_KINDS[error.code] ?? IO_KINDS[(error.cause as NodeJS.ErrnoException | undefined)?.code ?? ""];
  return kind === undefined ? message : `${message} (IO error: ${kind})`;
}
