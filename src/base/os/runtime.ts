/** Which runtime runs this code. */

/** False under Bun, which lacks Node's hooks and its access to V8. */
export const IS_NODE = !("bun" in process.versions);
