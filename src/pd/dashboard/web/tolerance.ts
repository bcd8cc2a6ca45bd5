/** Says whether any one host may fail now, and if not, why and what to do. */
import { type Child, h } from "./dom.js";
import { isMissed, withStoreNames } from "./names.js";
import { areOfUp, howToStart } from "./outage.js";
import { badge, PORTLESS, withAddresses, withCommands } from "./parts.js";
import type { OverviewJson, ToleranceJson } from "./types.js";

/** The kinds of findings that follow from dead stores, or whose advice cannot be followed without a majority. */
const TOLD_BY_OUTAGE = ["majority", "down", "behind", "layout"];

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

/** Returns the findings to show. Dead stores get one notice, with one advice. */
function findingsToTell({ regions, stores }: OverviewJson, { findings }: ToleranceJson): ToleranceJson["findings"] {
  // The verdict may be the first to know.
  const lacksMajority =
    Boolean(regions.unavailable?.withoutMajority) || findings.some(({ kind }) => kind === "majority");
  if (lacksMajority) return findings.filter(({ kind }) => !TOLD_BY_OUTAGE.includes(kind));
  const lost = stores.filter(({ id }) => isMissed(id));
  if (!areOfUp(lost)) return findings;
  // PD's advice is for hosts.
  return findings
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
