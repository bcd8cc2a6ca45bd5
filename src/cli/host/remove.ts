/**
 * `ctl host remove`. The stores go first: the address is free for an empty disk as soon as the host has
 * left the roster, and the store on that disk needs its address too.
 */

import { parseAddress } from "../../base/config/index.js";
import { ToolError } from "../../base/index.js";
import { addressOf, type PdClient } from "../../pd_client/index.js";
import { askPd, isOwnPd, mustPd, needsOwnPd } from "../../tools/import_export/index.js";
import type { CtlContext } from "../ctl/context.js";
import type { Row } from "../ctl/output.js";
import {
  askToLeave,
  hostPartOf,
  PATIENCE_MS,
  patiently,
  retireHosts,
  runsStore,
  type StoreState,
  storesOf,
} from "./calls.js";

async function awaitEmpty(context: CtlContext, pd: PdClient, { id }: StoreState, waitMs: number): Promise<void> {
  context.note(`Waiting until store ${id} has given up its replicas.`);
  await patiently(waitMs, async () => {
    const left = (await storesOf(pd)).find((store) => store.id === id);
    if (left !== undefined) throw new ToolError(`store ${id} still has ${left.regions} replicas`);
  });
}

/** Returns a row for each role that has ended. */
export async function removeHost(context: CtlContext, pd: PdClient, given: string, waitMs: number): Promise<Row[]> {
  const named = given.trim().replace(/^https?:\/\/|\/$/g, "");
  const isNamed = (address: string): boolean =>
    parseAddress(named) === undefined ? hostPartOf(address) === hostPartOf(named) : address === named;
  // The host may have led a moment ago. But a wrong --pd should show soon.
  const timeoutMs = context.options.timeout * 1000;
  const members = await patiently(timeoutMs, async () => mustPd(await pd.getMembers()));
  // TiKV's PD would take the check below for the removal itself.
  if (!(await patiently(PATIENCE_MS, () => isOwnPd(pd)))) {
    const instead = "use `rutile ctl store delete ID` and `rutile ctl member delete NAME`";
    throw new ToolError(needsOwnPd("host remove", instead));
  }
  const roster = await patiently(PATIENCE_MS, () => askToLeave(pd, [], true));
  const byAddress = roster.filter(({ address }) => isNamed(address));
  const meant = byAddress.length > 0 ? byAddress : roster.filter(({ name }) => name === named);
  const hosts = meant.filter(({ state }) => state !== "removed");
  const allStores = await patiently(PATIENCE_MS, () => storesOf(pd));
  const known = [...allStores, ...(await patiently(PATIENCE_MS, () => storesOf(pd, true)))];
  const stores = allStores.filter((store) => isNamed(store.address) || runsStore(hosts, known, store));
  const pds = roster.length > 0 ? [] : members.filter(({ clientUrls: [url = ""] }) => isNamed(addressOf(url) ?? url));
  if (hosts.length + stores.length + pds.length === 0) {
    if (meant.length > 0) return [{ role: "host", address: named, state: "removed" }];
    const names = [...roster.filter(({ state }) => state !== "removed"), ...allStores].map((it) =>
      hostPartOf(it.address),
    );
    throw new ToolError(`the cluster has no host ${named}; it has ${[...new Set(names)].join(", ")}`);
  }

  const ids = hosts.map(({ id }) => id);
  await patiently(PATIENCE_MS, () => askToLeave(pd, ids, true));
  // Judged alone, each store would count on the others to take its replicas.
  const together = `shrink=true${stores.map(({ id }) => `&with=${id}`).join("")}`;
  for (const { id } of stores)
    await patiently(PATIENCE_MS, () => askPd(pd, "DELETE", `store/${id}?${together}&check=true`));
  // PD refuses this for a member that runs, so it comes ahead of what cannot be undone.
  for (const { name } of pds) await askPd(pd, "DELETE", `members/name/${encodeURIComponent(name)}`);
  // All begin to leave at once, or each would pass its replicas to the next store of this host.
  for (const { id } of stores) await patiently(PATIENCE_MS, () => askPd(pd, "DELETE", `store/${id}?${together}`));
  for (const store of stores) await awaitEmpty(context, pd, store, waitMs);
  await retireHosts(pd, ids, waitMs);
  const row = (role: string, address: string | undefined): Row => ({
    role,
    address,
    state: "removed",
  });
  return [
    ...stores.map(({ address, id }) => row(`store ${id}`, address)),
    ...pds.map(({ clientUrls, name }) => row(`pd ${name}`, clientUrls[0])),
    ...hosts.map(({ address }) => row("host", address)),
  ];
}
