/**
 * Tells hosts that have moved from clones of their disks. Pure.
 *
 * Both have known ids at new addresses, and no host can see whether the original is gone for good. So the operator's
 * word decides, which is --join:
 * - A host at its recorded address follows a side whose voters are all elsewhere only if its --join names that side.
 * - A host at a new address stays away from the hosts at their recorded addresses if its --join lists others.
 */
import { hostOf } from "../../../base/index.js";
import { type HostReport, isBanned, type Roster, recordOf, votersOf } from "./roster.js";

/** Returns whether `roster` has the host with this id at another address. */
export function hasMoved({ address, id }: { address: string; id: string }, roster: Roster): boolean {
  return (recordOf(roster, id)?.address ?? address) !== address;
}

const isRecorded = (address: string, { hosts }: Roster): boolean => hosts.some((it) => it.address === address);

/** Returns whether `home` is at its recorded address, while the side of `other` has all its voters at new ones. */
export function isElsewhere(other: HostReport, home: HostReport): boolean {
  const theirs = votersOf(home.roster).flatMap(({ id }) => {
    if (isBanned(other.roster, id)) return [];
    return id === other.host.id ? other.host : (recordOf(other.roster, id) ?? []);
  });
  return !hasMoved(home.host, home.roster) && theirs.length > 0 && theirs.every((host) => hasMoved(host, home.roster));
}

/** Returns whether `join` has an address of the side of `other` that `own` does not know as its own side's. */
export function namesSide(join: readonly string[], other: HostReport, own: Roster): boolean {
  const isTheirs = (address: string): boolean => address === other.host.address || isRecorded(address, other.roster);
  return join.some((address) => isTheirs(address) && !isRecorded(address, own));
}

/** Returns whether a host has a new address, and a --join with several addresses that are all new too. */
export function listsOthers(join: readonly string[], host: { address: string; id: string }, roster: Roster): boolean {
  return join.length > 1 && hasMoved(host, roster) && !join.some((it) => isRecorded(it, roster));
}

/** Returns whether a store's address is on a host that has another address in `now` than in `before`. */
export function isOnMovedHost(storeAddress: string, before: Roster, now: Roster): boolean {
  return before.hosts.some((old) => {
    const address = recordOf(now, old.id)?.address ?? old.address;
    if (address === old.address || old.state === "removed") return false;
    const hasLeft = hostOf(address) !== hostOf(old.address);
    return storeAddress === old.storeAddress || (hasLeft && hostOf(storeAddress) === hostOf(old.address));
  });
}

export function elsewhereText(address: string): string {
  return `${address} has the data of this cluster at a new address; unless it is a clone, add it to --join`;
}

export function unlistedText(address: string): string {
  return (
    `this directory belongs to the cluster that runs at ${address}, and --join names none of ` +
    `its hosts; if this host has moved, add ${address} to --join; if it is a clone, keep it ` +
    "from reaching that cluster, or restore a backup instead"
  );
}
