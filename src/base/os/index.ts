export { isClutter } from "./clutter.js";
export { guardExit, throughExitGate } from "./exit_gate.js";
export { syncDirectory, syncFileData, syncParents, syncPath, syncPathLater } from "./file_sync.js";
export { makeDirectory } from "./make_dir.js";
export { nodeOptionsText, ownNodeOptions } from "./node_options.js";
export { IS_NODE } from "./runtime.js";
export { onStopSignals } from "./signals.js";
export { finishFile, NEW_SUFFIX, replaceFile, replaceFileSync } from "./whole_file.js";
export { startWorker } from "./worker.js";
