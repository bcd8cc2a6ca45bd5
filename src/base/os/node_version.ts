/** The oldest Node.js that this package runs on; no imports, because `rutile` asks before everything else. */

const OLDEST = 26;

/** Returns why the runtime is too old, or undefined. The version of Node that Bun reports says nothing about Bun. */
export function nodeProblem(versions: { readonly node: string; readonly bun?: string }): string | undefined {
  if (versions.bun !== undefined || Number.parseInt(versions.node, 10) >= OLDEST) return undefined;
  return `Node.js ${versions.node} is too old; install ${OLDEST} or newer`;
}
