export { guardExit, throughExitGate } from "./exit_gate.js";
export { syncFile, syncFileData } from "./file_sync.js";
export { nodeOptionsText, ownNodeOptions } from "./node_options.js";
export { IS_NODE } from "./runtime.js";
export { startWorker } from "./worker.js";
