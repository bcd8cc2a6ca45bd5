/** The face for the commands that make a directory. It loads PD and the engines. */
export { nodeDirs } from "../layout.js";
export { checkDataDir } from "../process/startup_checks.js";
export { preparePdFor, restoreDirectory } from "./directory.js";
export { withRestoreLock } from "./lock.js";
export { type MoreRecords, type PdPlace, type Predecessor, prepareNewPd } from "./new_pd.js";
