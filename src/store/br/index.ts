export { type Cipher, cipherProblem } from "./cipher.js";
export { type Downloaded, readDownload } from "./download.js";
export { type ReadEntries, readEntries, type StoredBlock } from "./entries.js";
export { backupFailureText } from "./failure.js";
export { backUpRange } from "./range.js";
export type * from "./types.js";
