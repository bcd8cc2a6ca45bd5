/** Says whether any one host may fail now, and if not, why and what to do. */
import { type Child, h } from "./dom.js";
import { isMissed, withStoreNames } from "./names.js";
import { areOfUp, howToStart } from "./outage.js";
import { badge, PORTLESS, withAddresses, withCommands } from "./parts.js";
import type { OverviewJson, ToleranceJson } from "./types.js";

/** The kinds of findings that follow from dead stores, or whose advice cannot be followed without a majority. */
const TOLD_BY_OUTAGE = ["majority", "behind", "layout"];

/** Having few hosts is a choice, and no reason for alarm. */
export function isTroubled({ findings }: ToleranceJson): boolean {
  return findings.some(({ kind }) => kind !== "layout");
}

/** A program's directory cannot have further hosts, so of its verdict only troubles are told. */
export function verdictFor({ pd }: OverviewJson, verdict: ToleranceJson): ToleranceJson | undefined {
  if (!pd.urls.some((url) => PORTLESS.test(url))) return verdict;
  const findings = verdict.findings.filter(({ kind }) => kind !== "layout");
  return findings.length === 0 ? undefined : { ...verdict, findings };
}

function titleOf({ may_fail }: ToleranceJson): string {
  return may_fail ? "Any one host may fail" : "Not safe against the loss of a host";
}

/** Returns the few words for the head of the dashboard. */
export function toleranceBadge(verdict: ToleranceJson): Child {
  if (!isTroubled(verdict) && verdict.hosts.length === 1) return badge("plain", "One host");
  const ifNot = isTroubled(verdict) ? "warn" : "plain";
  return badge(verdict.may_fail ? "good" : ifNot, titleOf(verdict));
}

/** Returns whether a finding names no members but these stores. */
function isOnlyAbout(text: string, ids: readonly number[]): boolean {
  // The text of a "down" finding lists its members as "store 4", "PD name" and "etcd".
  const members = [...text.matchAll(/(?<=\(|, )(?:store (\d+)|PD |etcd)/g)];
  return members.every(([, id]) => ids.includes(Number(id)));
}

/** Returns the findings to show. Dead stores get one notice, with one advice. */
function findingsToTell({ regions, stores }: OverviewJson, { findings }: ToleranceJson): ToleranceJson["findings"] {
  const named = regions.unavailable?.stores ?? [];
  // The verdict may be the first to know.
  const lacksMajority = named.length > 0 || findings.some(({ kind }) => kind === "majority");
  const untold = findings.filter(({ kind, text }) =>
    kind === "down"
      ? named.length === 0 || !isOnlyAbout(text, named)
      : !(lacksMajority && TOLD_BY_OUTAGE.includes(kind)),
  );
  const lost = stores.filter(({ id }) => isMissed(id));
  if (!areOfUp(lost)) return untold;
  // PD's advice is for hosts.
  return untold
    .filter(({ kind }) => kind !== "layout")
    .map((finding) => (finding.kind === "down" ? { ...finding, advice: howToStart(lost) } : finding));
}

export function toleranceNotice(overview: OverviewJson, verdict: ToleranceJson): Child {
  const findings = findingsToTell(overview, verdict);
  if (findings.length === 0) return undefined;
  const items = findings.map(({ advice, text }) =>
    h("li", {}, withAddresses(withStoreNames(text)), " ", withCommands(advice)),
  );
  return h(
    "section",
    { id: "tolerance", class: isTroubled(verdict) ? "notice" : "notice calm" },
    h("strong", {}, `${titleOf(verdict)}.`),
    h("ul", {}, items),
  );
}
