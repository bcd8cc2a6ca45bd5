export type { AllowedStorage } from "./allowed.js";
export { backupIdOf, backupLocation, textIn } from "./backup_location.js";
export { ExactReader } from "./exact_reader.js";
export { readBackupKey } from "./key_file.js";
export { openStorage } from "./open.js";
export {
  isOrdinary,
  jsonObjectOf,
  type Output,
  openOutput,
  readJsonObject,
  SAVE_MS,
} from "./part_file.js";
export { S3Storage } from "./s3.js";
export { BackupKeyError } from "./sealed.js";
export type * from "./types.js";
export { parseLocation, withoutCredentials } from "./url.js";
