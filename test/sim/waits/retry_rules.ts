/** The rules that only --retries checks: 7 and 8. Its runs leave no lock behind, and use no queue and no `lock`. */
import { locksOut } from "./causes.js";
import { hasExpiry } from "./effect_rules.js";
import { type Call, type History, isCalm, SLACK_US, type Version, type Violation, type Write } from "./history.js";

/** Returns the versions that have applied a write. */
function versionsOf(write: Exclude<Write, { kind: "expire" }>, { calls, versions }: History): Version[] {
  const own = versions.filter(({ key }) => key === write.key);
  if (write.kind === "add") {
    return own.filter(({ value }, i) => {
      const [sum, before] = [BigInt(value), BigInt(own[i - 1]?.value ?? 0)];
      // A counter that expires starts again, so there a difference means nothing.
      const added = own[i]?.expiresMs === Infinity ? sum - before : sum & ~before;
      return (added & write.bit) !== 0n;
    });
  }
  const same = own.filter(({ value }) => value === write.value);
  const isRenewed = calls.some(({ writes }) => writes.some(({ key, kind }) => kind === "expire" && key === write.key));
  return isRenewed ? same.slice(0, 1) : same;
}

function checkCommit(call: Call, history: History): string | undefined {
  const applied = call.writes.flatMap((it) => (it.kind === "expire" ? [] : { ...it, by: versionsOf(it, history) }));
  const doubled = applied.find(({ by }) => by.length > 1);
  if (doubled) return `${doubled.kind} of ${doubled.key} is committed ${doubled.by.length} times`;
  const commits = new Set(applied.flatMap(({ by }) => by.map(({ commitTs }) => commitTs)));
  if (commits.size > 1) return `its writes are in ${commits.size} commits`;
  const missing = applied.find(({ by }) => by.length === 0);
  if (missing === undefined) return undefined;
  if (commits.size > 0) return `its commit is torn: ${missing.kind} of ${missing.key} is missing`;
  return call.effect === "written" ? "its commit is acknowledged, and missing" : undefined;
}

function checkLosses(call: Call, history: History): string | undefined {
  const others = history.calls.flatMap((other) => (other === call ? [] : other.phases));
  const lost = call.runs.findIndex(({ clockMs, mayHaveExpired, span }, i) => {
    const next = call.runs[i + 1];
    if (span === undefined || next === undefined || hasExpiry(call, clockMs, next.clockMs, history)) return false;
    // A pessimistic run fails when its lease ends.
    if (mayHaveExpired && call.runs[i]?.lockedMs?.size) return false;
    const { read = [], write = [] } = span.commit.wants;
    return !others
      .filter(({ fromUs, toUs }) => toUs > span.fromUs - SLACK_US && fromUs < span.commit.fromUs + SLACK_US)
      .some((other) => locksOut({ write: [...write, ...read] }, other));
  });
  return lost < 0 ? undefined : `run ${lost + 1} is repeated, although no call has conflicted with it`;
}

export function checkRetries(history: History): Violation[] {
  return history.calls.flatMap((call): Violation[] => {
    const wrong = checkCommit(call, history);
    if (wrong !== undefined) return [{ rule: 7, call, text: wrong }];
    const needless = isCalm(call, history) ? checkLosses(call, history) : undefined;
    return needless === undefined ? [] : [{ rule: 8, call, text: needless }];
  });
}
