/** Which runtime runs this code. */

/** False under Bun and Deno, which lack Node's hooks and its access to V8. */
export const IS_NODE = !("bun" in process.versions || "deno" in process.versions);
