export { backUp, type Session } from "./snapshot/backup.js";
export { type Manifest, verifiedBackup } from "./snapshot/manifest.js";
export { restore } from "./snapshot/restore.js";
