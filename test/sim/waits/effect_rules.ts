/** The rules on what calls have written, and after how many runs: 4 to 6. */
import { meet } from "./causes.js";
import {
  type Call,
  ENDS_BY_CALLER,
  type History,
  isCalm,
  type Run,
  SLACK_MS,
  SLACK_US,
  type Version,
  type Violation,
  type Write,
} from "./history.js";

/** A run that writes no new key may be the second or the third. Each key that it only reads may cost a further one. */
const REPEATS_MAX = 2;

interface Authored {
  readonly call: Call;
  readonly write: Write;
}

/** Returns the writes that a version consists of. Increments of one client may share a commit. */
function authorsOf(
  version: Version,
  before: Version | undefined,
  all: readonly Authored[],
  { versions }: History,
): Authored[] {
  const own = all.filter(({ write }) => write.key === version.key);
  if (version.value !== before?.value) {
    return own.filter(({ write }) =>
      write.kind === "add"
        ? (BigInt(version.value) & ~BigInt(before?.value ?? 0) & write.bit) !== 0n
        : write.kind !== "expire" && write.value === version.value,
    );
  }
  // A renewal has no value of its own. That of a transaction is known by the puts in the same commit.
  const expires = own.filter(({ write }) => write.kind === "expire");
  const beside = versions.filter(({ commitTs }) => commitTs === version.commitTs).map(({ value }) => value);
  const known = expires.find(({ call }) => call.writes.some((it) => it.kind === "put" && beside.includes(it.value)));
  if (known !== undefined) return [known];
  // Any other belongs to the first single call that can have made it and has not ended before.
  const renewals = expires
    .filter(({ call }) => call.runs.length === 0)
    .filter(({ call }) => call.effect === "unknown" || call.endClockMs >= version.commitMs - SLACK_MS);
  const rank = ({ call }: Authored): number => ["written", "unknown", "none"].indexOf(call.effect);
  const [author] = renewals.toSorted((a, b) => rank(a) - rank(b));
  if (author === undefined) return expires.slice(-1);
  return [author];
}

/** Returns what is wrong with the value that a write has taken for the present one. */
function staleness({ call, write }: Authored, version: Version, before: Version | undefined): string | undefined {
  if (write.kind === "put") return undefined;
  const found = { swap: write.kind === "swap" && write.expected, expire: version.value };
  const sawOld =
    write.kind === "add"
      ? (BigInt(version.value) & BigInt(before?.value ?? 0)) !== 0n
      : found[write.kind] !== undefined;
  const leftMs = (before?.expiresMs ?? -Infinity) - version.commitMs;
  if (!sawOld) return leftMs > SLACK_MS ? `takes ${before?.value} for missing` : undefined;
  if (write.kind === "swap" && write.expected !== before?.value)
    return `replaces ${before?.value}, and has expected ${write.expected}`;
  // A transaction evaluates expiries from the start of its run on, and a pessimistic one when it locks the key.
  const run = call.runs.at(-1);
  const goneMs = (run?.lockedMs?.get(write.key) ?? run?.clockMs ?? version.commitMs) - (before?.expiresMs ?? -Infinity);
  return goneMs > SLACK_MS ? `finds a value that has expired ${goneMs} ms before` : undefined;
}

function checkVersion(
  { call, write }: Authored,
  version: Version,
  before: Version | undefined,
  history: History,
): Violation[] {
  const what = `${write.kind} of ${version.key}`;
  if (call.effect === "none") return [{ rule: 4, call, text: `${what} is committed, although the call has denied it` }];
  if (!isCalm(call, history)) return [];
  const stale = staleness({ call, write }, version, before);
  if (stale !== undefined) return [{ rule: 5, call, text: `${what} ${stale}` }];
  // The call to which a renewal belongs is a guess, so its end says nothing.
  const isEndKnown = call.effect === "written" && write.kind !== "expire";
  const lifeMs = version.expiresMs - Math.max(version.commitMs, isEndKnown ? call.endClockMs : 0);
  if (lifeMs >= history.ttlMs - SLACK_MS) return [];
  return [{ rule: 5, call, text: `${what} leaves ${lifeMs} ms of a TTL of ${history.ttlMs} ms` }];
}

export function checkVersions(history: History): Violation[] {
  const all = history.calls.flatMap((call) => call.writes.map((write) => ({ call, write })));
  const newest = new Map<string, Version>();
  return history.versions.flatMap((version) => {
    const before = newest.get(version.key);
    newest.set(version.key, version);
    return authorsOf(version, before, all, history).flatMap((author) => checkVersion(author, version, before, history));
  });
}

/** No lock stops an expiry, so a run in which a checked key has expired may be lost. */
export function hasExpiry({ checked }: Call, fromMs: number, toMs: number, { versions }: History): boolean {
  return versions.some(({ expiresMs, key }, i) => {
    if (!checked.includes(key) || expiresMs < fromMs || expiresMs > toMs) return false;
    const next = versions.find((other, j) => j > i && other.key === key);
    return next === undefined || next.commitMs >= expiresMs;
  });
}

/** Whether another call may have written a key during the run that no retry would lock. */
function mayLoseUnlockable(call: Call, { span, unlockable }: Run, { calls }: History): boolean {
  if (span === undefined) return false;
  return calls
    .flatMap((other) => (other === call ? [] : other.phases))
    .filter(({ fromUs, toUs }) => toUs > span.fromUs - SLACK_US && fromUs < span.commit.fromUs + SLACK_US)
    .some(({ wants }) => meet(unlockable, wants.write));
}

export function checkRuns(history: History): Violation[] {
  return history.calls.flatMap((call) => {
    const known = new Set<string>();
    let repeats = 0;
    const isEndedByCaller = ENDS_BY_CALLER.includes(call.phases.at(-1)?.error ?? "");
    for (const [i, { clockMs, keys }] of (isEndedByCaller ? call.runs.slice(0, -1) : call.runs).entries()) {
      const before = call.runs[i - 1];
      const isRepeat = before !== undefined && [...keys].every((key) => known.has(key));
      const isExcused = (lost: Run): boolean =>
        lost.mayHaveExpired ||
        hasExpiry(call, lost.clockMs, clockMs, history) ||
        mayLoseUnlockable(call, lost, history);
      if (isRepeat && !isExcused(before)) repeats++;
      for (const key of keys) known.add(key);
    }
    if (repeats <= REPEATS_MAX + call.gotten.length || !isCalm(call, history)) return [];
    return [{ rule: 6, call, text: `runs ${call.runs.length} times on the same keys` } as const];
  });
}
