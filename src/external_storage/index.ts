export type { AllowedStorage } from "./allowed.js";
export { openStorage } from "./open.js";
export {
  isOrdinary,
  jsonObjectOf,
  type Output,
  openOutput,
  readJsonObject,
  replaceFile,
  SAVE_MS,
} from "./part_file.js";
export { type BackupPlace, backupPlace, textIn } from "./place.js";
export { S3Storage } from "./s3.js";
export type * from "./types.js";
export { parseLocation } from "./url.js";
