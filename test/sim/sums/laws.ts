/** The laws that need the whole history of a run; ledger.ts has those of single versions. README.md lists them all. */
import { CheckFailed } from "../cluster/view.js";
import { DependencyGraph, forbiddenCycle } from "../txn/graph.js";
import { breaksBound, type Call, numberIn, type Read, show, type Version } from "./history.js";
import { Ledger, valuesBetween } from "./ledger.js";

/** `versions` ascend by commit_ts, and the id of a call is its index. Throws CheckFailed. */
export function checkSums(calls: readonly Call[], versions: readonly Version[]): void {
  const ledger = new Ledger(calls, versions);
  const commitTimes = checkCommits(calls, versions, ledger);
  const ties = new DependencyGraph();
  for (const call of calls) {
    const commitTs = commitTimes.get(call);
    checkRealTime(call, commitTimes);
    checkRefusal(call, ledger);
    for (const read of call.reads) checkRead(call, read, ledger);
    if (commitTs === undefined) continue;
    for (const read of [...call.reads, ...overwritten(call, ledger)])
      checkStillCurrent(call, read, commitTs, ledger, ties);
  }
  const cycle = forbiddenCycle(ties, "serializable")?.edges.map(({ from }) => calls[from]);
  if (cycle) throw new CheckFailed("serializable", `commits at one timestamp miss each other${show(...cycle)}`);
}

/** Returns commit_ts of each call that has written. Each has written all its keys, at that one timestamp. */
function checkCommits(calls: readonly Call[], versions: readonly Version[], ledger: Ledger): Map<Call, bigint> {
  const commitTimes = new Map<Call, bigint>();
  for (const version of versions) {
    const call = ledger.writerOf(version);
    const write = call?.writes.get(version.key);
    if (call === undefined || write === undefined || (write.kind === "delete") !== (version.value === undefined))
      throw new CheckFailed("once", `nobody has asked for a version${show(version, call)}`);
    if ((commitTimes.get(call) ?? call.commitTs ?? version.commitTs) !== version.commitTs)
      throw new CheckFailed("once", `a call has two commit timestamps${show(version, call)}`);
    if (call.sum !== undefined && call.sum !== numberIn(version.value))
      throw new CheckFailed("sums", `an increment returns another sum than it has written${show(version, call)}`);
    commitTimes.set(call, version.commitTs);
  }
  for (const call of calls) {
    const commitTs = commitTimes.get(call);
    if (commitTs === undefined && call.outcome !== "committed") continue;
    for (const key of call.writes.keys()) {
      const version = ledger.at(key, commitTs ?? 0n);
      if (version === undefined || ledger.writerOf(version) !== call)
        throw new CheckFailed("once", `a commit has no version of ${key}${show(call, version)}`);
    }
  }
  return commitTimes;
}

function checkRealTime(call: Call, commitTimes: ReadonlyMap<Call, bigint>): void {
  const ownTs = commitTimes.get(call);
  const isAfter = (ts: bigint): boolean => (ownTs === undefined || ownTs > ts) && (call.txn?.startTs ?? ts) >= ts;
  if (!isAfter(call.fromTs))
    throw new CheckFailed("real time", `a call lies in its own past, at ${ownTs}${show(call)}`);
  for (const [other, commitTs] of commitTimes) {
    if (precedes(other, call) && !isAfter(commitTs))
      throw new CheckFailed("real time", `a call does not follow the commit at ${commitTs}${show(other, call)}`);
  }
}

function precedes(first: Call | undefined, second: Call | undefined): boolean {
  return (first?.end?.returnedUs ?? Infinity) < (second?.calledUs ?? -Infinity);
}

/** Returns the values that a key may have had at some time in a call that has ended. */
function valuesDuring(call: Call, key: string, ledger: Ledger): (string | undefined)[] {
  const versions = ledger.versionsOf(key);
  const first = versions.findLastIndex((version) => precedes(ledger.writerOf(version), call));
  const later = versions.slice(first + 1);
  const tooLate = later.findIndex((version) => precedes(call, ledger.writerOf(version)));
  return [versions[first], ...(tooLate < 0 ? later : later.slice(0, tooLate))].flatMap((version) =>
    valuesBetween(version, call.fromTs, (call.end?.untilTs ?? call.fromTs) + 1n),
  );
}

function checkRefusal(call: Call, ledger: Ledger): void {
  if (call.refusal === undefined) return;
  const { key, sum } = call.refusal;
  const add = call.writes.get(key);
  const bases = valuesDuring(call, key, ledger).map(numberIn);
  const isTrue =
    add?.kind === "add" &&
    (sum === undefined ? bases.includes(undefined) : breaksBound(add, sum) && bases.includes(sum - add.by));
  if (!isTrue) throw new CheckFailed("refusals", `a refusal was never true; the key held ${bases}${show(call)}`);
}

/** An add to a value that is no number changes nothing that its transaction reads. */
function agrees({ own, value }: Read, stored: string | undefined): boolean {
  const base = numberIn(stored);
  return value === (own === undefined || base === undefined ? stored : `${base + own}`);
}

function checkRead(call: Call, read: Read, ledger: Ledger): void {
  const { txn } = call;
  if (txn?.mode === "pessimistic") return;
  const values = txn ? [ledger.valueAt(read.key, txn.startTs)] : valuesDuring(call, read.key, ledger);
  if (!values.some((value) => agrees(read, value)))
    throw new CheckFailed("snapshots", `a read of ${read.key} should see one of [${values}]${show(call)}`);
}

/** An optimistic transaction conflicts on every key that it writes, as if it had read it, unless it only adds to it. */
function overwritten({ txn, writes }: Call, ledger: Ledger): Read[] {
  if (txn === undefined || txn.mode === "pessimistic") return [];
  return [...writes].flatMap(([key, { kind }]) =>
    kind === "add" ? [] : { key, value: ledger.valueAt(key, txn.startTs) },
  );
}

/** What a commit depends on must be unchanged just below commit_ts. Those at the same timestamp go into `ties`. */
function checkStillCurrent(call: Call, read: Read, commitTs: bigint, ledger: Ledger, ties: DependencyGraph): void {
  const { key } = read;
  const { txn } = call;
  if (txn === undefined || (txn.mode === "snapshot" && !call.writes.has(key))) return;
  const version = ledger.at(key, commitTs - 1n);
  if (!valuesBetween(version, txn.startTs, commitTs).some((value) => agrees(read, value)))
    throw new CheckFailed("serializable", `${key} has changed before the commit at ${commitTs}${show(call, version)}`);
  const next = ledger.at(key, commitTs);
  if (next?.commitTs === commitTs) ties.add(call.id, (ledger.writerOf(next) as Call).id, "rw");
}
