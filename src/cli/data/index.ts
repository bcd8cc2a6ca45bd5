export { addBackupCommands } from "./backup/commands.js";
export { addDataCommands } from "./commands.js";
export { ClusterKinds, checkTransactional, storeMode } from "./modes.js";
export { snapshotAt, withRawClient, withTxnClient } from "./sides.js";
export { rawPairs } from "./versions.js";
