/** Explains each version by the call that has written it. It shares no arithmetic with the product. */
import { tsPhysical } from "../../../src/format/codec/index.js";
import { CheckFailed } from "../cluster/view.js";
import { type Add, breaksBound, type Call, numberIn, show, type Version } from "./history.js";

function isAlive(version: Version | undefined, ts: bigint): version is Version & { value: string } {
  return version?.value !== undefined && (version.expiresTs === 0n || version.expiresTs > ts);
}

/** Returns the values that a version has from one timestamp to another: itself, and nothing once it has expired. */
export function valuesBetween(version: Version | undefined, fromTs: bigint, untilTs: bigint): (string | undefined)[] {
  return [...(isAlive(version, fromTs) ? [version.value] : []), ...(isAlive(version, untilTs) ? [] : [undefined])];
}

export class Ledger {
  /** By start_ts. */
  private readonly writers = new Map<bigint, Call>();
  private readonly startTimes = new Map<Call, bigint>();
  private readonly byKey = new Map<string, Version[]>();
  /** By key and value, or by key and addend. */
  private readonly candidates = new Map<string, Call>();

  /** `versions` ascend by commit_ts. A key may lack its newest versions, but no others. Throws CheckFailed. */
  constructor(calls: readonly Call[], versions: readonly Version[]) {
    for (const call of calls) {
      for (const [key, write] of call.writes) {
        if (write.kind === "add") this.candidates.set(`${key}+${write.by}`, call);
        else if (write.kind !== "delete") this.candidates.set(`${key}=${write.value}`, call);
      }
    }
    for (const version of versions) {
      const earlier = this.byKey.get(version.key) ?? [];
      // A delete has no value to know it by. Its transaction always writes something else too.
      if (version.value !== undefined) this.note(version, this.explain(version, earlier.at(-1)));
      earlier.push(version);
      this.byKey.set(version.key, earlier);
    }
  }

  versionsOf(key: string): readonly Version[] {
    return this.byKey.get(key) ?? [];
  }

  /** Returns the newest version at or below `ts`. */
  at(key: string, ts: bigint): Version | undefined {
    return this.versionsOf(key).findLast(({ commitTs }) => commitTs <= ts);
  }

  valueAt(key: string, ts: bigint): string | undefined {
    const version = this.at(key, ts);
    return isAlive(version, ts) ? version.value : undefined;
  }

  writerOf({ startTs }: Version): Call | undefined {
    return this.writers.get(startTs);
  }

  private explain(version: Version, previous: Version | undefined): Call {
    const { commitTs, key, value } = version;
    const put = this.candidates.get(`${key}=${value}`);
    if (put !== undefined) {
      if (put.writes.get(key)?.kind === "insert" && isAlive(previous, commitTs))
        throw new CheckFailed("sums", `an insert replaces a value${show(previous, version, put)}`);
      return put;
    }
    const sum = numberIn(value);
    for (const base of [previous?.value, undefined]) {
      const before = numberIn(base);
      if (sum === undefined || before === undefined) continue;
      const call = this.candidates.get(`${key}+${sum - before}`);
      if (call === undefined || !valuesBetween(previous, call.fromTs, commitTs).includes(base)) continue;
      const add = call.writes.get(key) as Add;
      if (breaksBound(add, sum)) throw new CheckFailed("bounds", `a version breaks a bound${show(version, call)}`);
      if (!hasRightExpiry(version, base === undefined ? undefined : previous, add, call))
        throw new CheckFailed("sums", `a sum has the wrong expiry${show(previous, version, call)}`);
      return call;
    }
    throw new CheckFailed("sums", `no call leads from one version to the next${show(previous, version)}`);
  }

  private note(version: Version, call: Call): void {
    const { startTs } = version;
    if (call.outcome === "aborted") throw new CheckFailed("once", `a failed call has written${show(version, call)}`);
    if ((this.startTimes.get(call) ?? startTs) !== startTs)
      throw new CheckFailed("once", `a call is committed twice${show(version, call)}`);
    if ((this.writers.get(startTs) ?? call) !== call)
      throw new CheckFailed("once", `two calls share a start_ts${show(version, call, this.writerOf(version))}`);
    this.startTimes.set(call, startTs);
    this.writers.set(startTs, call);
  }
}

/** A TTL counts from some time in the call. */
function hasRightExpiry({ commitTs, expiresTs }: Version, base: Version | undefined, add: Add, call: Call): boolean {
  const seconds = add.ttlSeconds ?? (base === undefined ? add.initialTtlSeconds : undefined);
  if (seconds === undefined) return expiresTs === (base?.expiresTs ?? 0n);
  const originMs = tsPhysical(expiresTs) - BigInt(seconds * 1000);
  return tsPhysical(call.fromTs) <= originMs && originMs <= tsPhysical(commitTs);
}
