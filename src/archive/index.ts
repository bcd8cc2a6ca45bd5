export type { ContinuousNews, ContinuousPlan } from "./continuous/plan.js";
export { survey } from "./restore/moments.js";
export { logTargetAt, type RestorePoint, restorePoint } from "./restore/point.js";
export { restore } from "./restore/restore.js";
export { type Undone, undo } from "./restore/undo.js";
export { backUp, type Session } from "./snapshot/backup.js";
export { filesByPart, type Manifest, readManifest, verifiedBackup } from "./snapshot/manifest.js";
