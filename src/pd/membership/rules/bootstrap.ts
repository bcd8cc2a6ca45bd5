/**
 * Decides which host bootstraps a cluster if all hosts have the same --join. Pure.
 *
 * Only the first of the sorted list does, and only once each of the others answers that it is empty and has
 * that list. So a host that replaces one of a cluster never bootstraps another, however long it is alone.
 */
import type { HostReport } from "./roster.js";

/** Returns the list by which the host at `address` may bootstrap a cluster; undefined if `join` does not name it. */
export function bootstrapListOf(join: readonly string[], address: string): string[] | undefined {
  const list = [...new Set(join)].sort();
  return list.length > 1 && list.includes(address) ? list : undefined;
}

/** Returns what the hosts of `list` wait for; undefined if its first one may bootstrap. */
export function whyNotBootstrapping(
  list: readonly string[],
  own: string,
  answerAt: (address: string) => HostReport | undefined,
): string | undefined {
  for (const address of list.filter((it) => it !== own)) {
    const report = answerAt(address);
    if (report === undefined)
      return `${address} does not answer; start it, or fix the network: a new cluster needs all hosts of --join`;
    if (report.roster.clusterId !== "" || report.soleList !== undefined) return `${address} has a cluster already`;
    if (report.foundingList?.join() !== list.join())
      return `${address} has another --join, --host or version; give all hosts --join ${list.join()}`;
  }
  return undefined;
}
