export type { ContinuousNews, ContinuousPlan, WriterOrder } from "./continuous/plan.js";
export { holdsEtcdKeys } from "./restore/etcd_keys.js";
export { newestPoint, restoreAt } from "./restore/newest.js";
export { type Overview, overviewOf } from "./restore/overview.js";
export { continuousAt, type RestorePoint, restorePoint } from "./restore/point.js";
export { restore } from "./restore/restore.js";
export { type Undone, undo } from "./restore/undo.js";
export { backUp, type Session } from "./snapshot/backup.js";
export { filesByPart, type Manifest, readManifest, verifiedBackup } from "./snapshot/manifest.js";
