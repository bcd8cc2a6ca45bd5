/**
 * Compares this host's roster with that of another, to detect split-brain. Pure.
 *
 * A recovery begins a new epoch. If the hosts that it declared lost were only partitioned, both sides have served, and
 * the cluster has forked. When they reconnect, both sides reach the same decision about which one stops.
 */
import { isRestoredAfter } from "../../../format/region/index.js";
import { isElsewhere, namesSide } from "./clones.js";
import { type HostReport, isBanned, present, type Roster, recordOf, removeCommand } from "./roster.js";

export type Relation =
  /** `stranger`: of another cluster. `behind`: it is ignored. `ahead`: this host follows it into a new etcd. */
  | { readonly kind: "stranger" | "behind" | "same" | "ahead" | "removed" }
  /** It may be a clone, and is ignored. */
  | { readonly kind: "elsewhere" }
  /** This host must stop, and has data that the other side lacks. */
  | { readonly kind: "conflict"; readonly text: string };

/** A host cannot know whether another has all writes of its directory, so it never advises deleting that. */
export const SET_ASIDE = "move this directory aside and keep it";

const idsOf = ({ clusterId, lineage = [] }: Roster): bigint[] => [clusterId, ...lineage].map(BigInt);

const bansOriginOf = (roster: Roster, { origin }: Roster): boolean =>
  origin !== undefined && isBanned(roster, origin.founderId);

/** Returns whether `one` replaces `other`. It is false both ways for the same etcd. */
function supersedes(one: HostReport, other: HostReport): boolean {
  const [mine, theirs] = [one.roster, other.roster];
  if (mine.epoch < theirs.epoch)
    // A recovery does not count if its host had already been expelled from a cluster that still serves.
    return one.leader !== "" && bansOriginOf(mine, theirs) && !bansOriginOf(theirs, mine);
  if (mine.epoch > theirs.epoch) return !supersedes(other, one);
  if (mine.origin === undefined || theirs.origin === undefined) return false;
  const earlierMs = theirs.origin.atMs - mine.origin.atMs;
  return earlierMs === 0 ? mine.origin.founderId < theirs.origin.founderId : earlierMs > 0;
}

/** Returns whether the side of `own` may have acknowledged writes after it lost contact with the other. */
function hasServedApart(own: HostReport, other: HostReport): boolean {
  const { roster } = own;
  const founderId = other.roster.origin?.founderId ?? other.host.id;
  return (
    own.leader !== "" ||
    roster.epoch >= other.roster.epoch ||
    roster.silentIds?.includes(founderId) === true ||
    isBanned(roster, founderId)
  );
}

function forkText(own: HostReport, { host, roster }: HostReport): string {
  const running = present(roster).filter(({ id }) => !isBanned(roster, id));
  const others = [...new Set([host.address, ...running.map(({ address }) => address)])];
  return (
    `cluster ${roster.clusterId} has split at a recovery: ${others.join(", ")} continued without ` +
    `${own.host.address}, whose directory may have writes that they lack; to extract those writes, stop the ` +
    "other side, delete the file CONFLICT on the hosts of this side, start them, and run " +
    `\`rutile ctl export FILE\`; to serve without them, ${SET_ASIDE}, and start this host again`
  );
}

/** Returns advice on how a host whose directory does not belong to the caller's cluster can join it. */
export function rejoinAdvice({ host }: HostReport, caller: HostReport): string {
  const former = present(caller.roster).find(({ address }) => address === host.address);
  const retire = former === undefined ? "" : `run \`${removeCommand(former, caller.roster)}\` there, and `;
  return `${SET_ASIDE}, ${retire || "and "}start with --join ${caller.host.address}`;
}

export function secondClusterText(own: HostReport, caller: HostReport): string {
  return (
    `${own.host.address} belongs to cluster ${caller.roster.clusterId}, whose host ` +
    `${caller.host.address} is back, but this directory has its own cluster, whose ` +
    `writes the other cluster lacks; ${rejoinAdvice(own, caller)}`
  );
}

/**
 * Returns whether the cluster of `later` was restored after that of `earlier`, and has taken one of its addresses. The
 * address of a removed host may be reused for a trial restore, so it counts only if `isNamed`: the --join of `later`
 * names `earlier`.
 */
export function isReplacement(later: HostReport, earlier: HostReport, isNamed = false): boolean {
  const { host, roster } = earlier;
  const hosts = isNamed || later.soleList?.includes(host.address) ? roster.hosts : present(roster);
  return (
    isRestoredAfter(idsOf(later.roster), idsOf(roster)) && hosts.some(({ address }) => address === later.host.address)
  );
}

export function replacedText(own: HostReport, other: HostReport): string {
  return (
    `cluster ${own.roster.clusterId} was restored from a backup as cluster ${other.roster.clusterId}, which runs at ` +
    `${other.host.address}; this directory may have writes that the backup lacks; to keep the old cluster, stop ` +
    `the restored one and delete the file CONFLICT; to join the restored one, ${rejoinAdvice(own, other)}`
  );
}

/**
 * Returns whether the cluster of `own` was bootstrapped in the place of a host of the caller's, and has grown. A caller
 * without a leader may be running on a stale disk, and never stops another host. An id begins with its bootstrap time.
 */
export function isSecondCluster(own: HostReport, caller: HostReport, join: readonly string[]): boolean {
  const isTheirs = (address: string): boolean => caller.roster.hosts.some((it) => it.address === address);
  return (
    caller.leader !== "" &&
    !isReplacement(own, caller, join.includes(caller.host.address)) &&
    BigInt(own.roster.clusterId) > BigInt(caller.roster.clusterId) &&
    isTheirs(own.host.address) &&
    own.roster.hosts.some(({ address, founds }) => founds && isTheirs(address))
  );
}

/** `other` has a cluster. `join` is that of `own`. */
export function relationOf(own: HostReport, other: HostReport, join: readonly string[] = []): Relation {
  const { id } = own.host;
  const { roster } = other;
  const isNew = own.roster.clusterId === "";
  if (isNew ? roster.epoch < own.roster.epoch : roster.clusterId !== own.roster.clusterId) return { kind: "stranger" };
  // Clones must not admit an original in the place of its copy, even if they ignore its roster.
  if (!isNew && supersedes(own, other)) return { kind: isElsewhere(own, other) ? "elsewhere" : "behind" };
  if (isElsewhere(other, own) && !namesSide(join, other, own.roster)) return { kind: "elsewhere" };
  if (isNew || !supersedes(other, own)) return { kind: isBanned(roster, id) ? "removed" : "same" };
  // A PD that was rebuilt from the stores knows no hosts, and has no origin.
  const isUnknown = recordOf(roster, id) === undefined && roster.origin !== undefined;
  if (!isUnknown && !isBanned(roster, id) && roster.epoch >= own.roster.epoch) return { kind: "ahead" };
  return isUnknown || hasServedApart(own, other)
    ? { kind: "conflict", text: forkText(own, other) }
    : { kind: "removed" };
}
