export { guardExit, throughExitGate } from "./exit_gate.js";
export { IS_NODE } from "./runtime.js";
