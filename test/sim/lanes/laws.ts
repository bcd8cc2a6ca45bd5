/** Compares what the callers of crowds were told with the versions on the stores' disks. */
import { CheckFailed } from "../cluster/view.js";
import type { Change } from "../feed/model.js";
import { type Attempt, type Ride, SLOT_KEY, type Values } from "./history.js";

function show(values: Values): string {
  return [...values].map(([key, value]) => `${key}=${value?.replace(/\.+$/, "") ?? "none"}`).join(" ");
}

function fail(checker: string, { attempts, label, outcome }: Ride, text: string): never {
  const lines = attempts.map(
    ({ isMember, reads, writes }) =>
      `\n  ${isMember ? "member" : "alone"}: reads ${show(reads)}; writes ${show(writes)}`,
  );
  throw new CheckFailed(checker, `${label}, ${outcome}: ${text}${lines.join("")}`);
}

class Laws {
  private readonly byKey: Map<string, Change[]>;
  private readonly byValue: Map<string | undefined, Change[]>;
  /** The versions that no attempt has been found to have written yet. */
  private readonly unexplained: Map<bigint, Change[]>;
  /** The timestamps at which some value changes, in order. */
  private readonly moments: bigint[];

  constructor(versions: readonly Change[]) {
    this.byKey = Map.groupBy(versions, ({ key }) => key);
    this.byValue = Map.groupBy(versions, ({ value }) => value);
    this.unexplained = Map.groupBy(versions, ({ startTs }) => startTs);
    const moments = versions.flatMap(({ commitTs, expiresTs }) => (expiresTs ? [commitTs, expiresTs] : commitTs));
    this.moments = moments.sort((a, b) => Number(a - b));
  }

  check(rides: readonly Ride[]): void {
    for (const ride of rides) this.checkRide(ride);
    const [orphan] = [...this.unexplained.values()].flat();
    if (orphan) throw new CheckFailed("rides once", `no call has written ${orphan.key} at ${orphan.commitTs}`);
  }

  private checkRide(ride: Ride): void {
    const { attempts, floorTs, outcome } = ride;
    const last = attempts.at(-1);
    for (const attempt of attempts) {
      const version = this.byValue.get(attempt.value)?.[0];
      const isAcknowledged = attempt === last && outcome === "returned";
      if (version === undefined) {
        if (isAcknowledged && attempt.writes.size > 0) fail("rides once", ride, "its commit is missing");
      } else if (isAcknowledged || (attempt === last && outcome === "unknown"))
        this.checkCommit(ride, attempt, version);
      else fail("rides once", ride, `a failed attempt is committed at ${version.commitTs}`);
    }
    if (last === undefined || outcome === "failed" || outcome === "unknown") return;
    const isPossible = (holds: (ts: bigint) => boolean): boolean =>
      holds(floorTs) || this.moments.some((ts) => ts > floorTs && holds(ts));
    if (!isPossible((ts) => this.holds(last.reads, ts)))
      fail("rides see commits", ride, `no committed state from ${floorTs} on has its reads`);
    if (outcome === "duplicate" && !isPossible((ts) => this.valueAt(SLOT_KEY, ts) !== undefined))
      fail("rides see commits", ride, `the key has no value from ${floorTs} on`);
  }

  private checkCommit(ride: Ride, { isMember, reads, writes }: Attempt, { commitTs, startTs }: Change): void {
    const own = this.unexplained.get(startTs) ?? [];
    this.unexplained.delete(startTs);
    const isOwn = (it: Change): boolean =>
      it.commitTs === commitTs && writes.has(it.key) && writes.get(it.key) === it.value;
    if (own.length !== writes.size || !own.every(isOwn))
      fail("rides once", ride, `the versions with its start_ts ${startTs} are not its writes`);
    if ((ride.commitTs ?? commitTs) !== commitTs)
      fail("rides once", ride, `it commits at ${commitTs}, and was told ${ride.commitTs}`);
    if (commitTs <= ride.floorTs) fail("rides serialize", ride, `it commits at ${commitTs}, before its call`);
    const checked: Values = new Map([...reads].filter(([key]) => isMember || ride.isSerializable || writes.has(key)));
    // Only inserts give the slot a value.
    if (writes.get(SLOT_KEY) !== undefined) checked.set(SLOT_KEY, undefined);
    if (!this.holds(checked, commitTs - 1n))
      fail("rides serialize", ride, `what it has read has changed before its commit at ${commitTs}`);
  }

  private holds(values: Values, ts: bigint): boolean {
    return values.entries().every(([key, value]) => this.valueAt(key, ts) === value);
  }

  private valueAt(key: string, ts: bigint): string | undefined {
    const version = this.byKey.get(key)?.findLast(({ commitTs }) => commitTs <= ts);
    return version?.expiresTs && version.expiresTs <= ts ? undefined : version?.value;
  }
}

/** `versions` ascend by commit_ts, and have texts as keys and values. */
export function checkRides(rides: readonly Ride[], versions: readonly Change[]): void {
  new Laws(versions).check(rides);
}
