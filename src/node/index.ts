export { REAL_CLOCK } from "../base/timers/index.js";
export {
  type CertificatePaths,
  pathsIn,
  writeCertificates,
} from "./certificate_folder.js";
export { checkDemands } from "./demands.js";
export { wantsOthers } from "./host_options.js";
export { checkUpDir, claimUpStoreDir, dataState, upStoreDir } from "./layout.js";
export * from "./local/index.js";
export { stderrLines } from "./log/lines.js";
export type { RootLogger } from "./log/logger.js";
export { movePdToEtcd } from "./pd_move.js";
export { startPdNode } from "./pd_node.js";
export { type Environment, memberEnvironment, type RunOptions } from "./process/environment.js";
export type { ReadyInfo } from "./process/ready_file.js";
export { runPd, runStore } from "./process/run.js";
export { runStart } from "./start.js";
export { ENGINE_DIR, startTikvNode, type TikvNodeOptions } from "./tikv_node.js";
export { shownTls } from "./tls.js";
