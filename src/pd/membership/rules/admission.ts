/** Decides whether the leader admits a host to the roster. Pure. */
import { err, ok, type Result } from "../../../base/index.js";
import { type HostFacts, type Obstacle, present, type Roster, removeCommand, withHost } from "./roster.js";
import { whyNotBeside } from "./versions.js";

/** Bounds the roster, which is one value in etcd and part of every Meet call. */
export const HOSTS_MAX = 500;

/** Returns the roster with the host's current record. */
export function admit(roster: Roster, facts: HostFacts): Result<Roster, Obstacle> {
  const known = roster.hosts.find(({ id }) => id === facts.id);
  const others = present(roster).filter((host) => host !== known);
  const twin = others.find(
    ({ address, peerAddress }) => address === facts.address || peerAddress === facts.peerAddress,
  );
  // Known hosts may swap addresses, and the names that follow from them.
  if (known === undefined && twin !== undefined) {
    const text =
      `${twin.address} belongs to a host of this cluster whose data this directory does not have; ` +
      `start that host on its own directory, or retire it with \`${removeCommand(twin, roster)}\`, ` +
      "after which this one joins by itself";
    return err({ text, isFinal: false });
  }
  const namesake = others.find(({ name }) => name === facts.name);
  if (known === undefined && namesake !== undefined) {
    const text = `the host at ${namesake.address} is also named "${facts.name}"; give this host another --name`;
    return err({ text, isFinal: true });
  }
  if (known === undefined && others.length >= HOSTS_MAX) {
    const text = `the cluster has ${HOSTS_MAX} hosts, which is the limit; add stores with \`rutile store\``;
    return err({ text, isFinal: true });
  }
  const misfit = known === undefined ? whyNotBeside(facts, roster) : undefined;
  if (misfit !== undefined) return err({ text: misfit, isFinal: true });
  const { state = "up", seat = "none" } = known ?? {};
  const storeAddress = facts.storeAddress || (known?.storeAddress ?? "");
  const keyMode = facts.keyMode || (known?.keyMode ?? "");
  return ok(withHost(roster, { ...facts, storeAddress, keyMode, state, seat }));
}
