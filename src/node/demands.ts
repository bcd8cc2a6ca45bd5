/**
 * What a start does about demands that Rutile cannot meet (src/base/config/unused/demands.ts). It makes no new
 * member under a false promise. One that has data starts: an upgrade must not take a cluster down.
 */

import { formatProblem, type Member, type UnmetDemand } from "../base/config/index.js";
import { type Logger, TikvError } from "../base/index.js";
import type { DataState } from "./layout.js";

/** Throws RUTILE:Start:Unsupported if a demand is on a new member, and else logs each as an error. */
export function checkDemands(
  unmet: readonly UnmetDemand[],
  states: Readonly<Partial<Record<Member, DataState>>>,
  logger: Pick<Logger, "error">,
): void {
  const isOn = ({ members }: UnmetDemand, state: DataState): boolean =>
    members.some((member) => states[member] === state);
  const refused = unmet.filter((it) => isOn(it, "new") || (isOn(it, "memory") && !it.isAboutFiles));
  if (refused.length > 0) {
    throw new TikvError("RUTILE:Start:Unsupported", refused.map(formatProblem).join(". "));
  }
  for (const demand of unmet) if (isOn(demand, "existing")) logger.error(formatProblem(demand));
}
