/** Whether the stores that run can serve every key, for a `start` that other stores have joined. */

import { methodInfo } from "../../format/pb/index.js";
import { OWN_CALLER } from "../../format/region/index.js";
import { callUnary, openChannel, PdClient } from "../../pd_client/index.js";
import type { ClientTls } from "../../rpc/tls/index.js";
import { majorityLack } from "./replicas.js";
import { everyRegion } from "./settle.js";

const CHECK = methodInfo("grpc.health.v1.Health", "Check");
const CHECK_TIMEOUT_MS = 2000;
const NO_PD = "PD does not answer";

async function answers(address: string, tls: ClientTls | undefined): Promise<boolean> {
  if (address === "") return false;
  const channel = openChannel(address, tls);
  const reply = await callUnary(channel, CHECK, {}, CHECK_TIMEOUT_MS);
  channel.close();
  return reply.ok;
}

/** Returns whether the cluster has exactly one store, and that store does not answer. */
export async function isOnlyStoreDown(pdAddress: string, tls: ClientTls | undefined): Promise<boolean> {
  const pd = new PdClient({ endpoints: [pdAddress], tls, callerComponent: OWN_CALLER });
  // A PD without a cluster refuses the question.
  const stores = await pd.getAllStores().finally(() => pd.close());
  const [only, ...others] = stores.ok ? stores.value.filter(({ removed }) => !removed) : [];
  return only !== undefined && others.length === 0 && !(await answers(only.address, tls));
}

/**
 * Returns which stores a Region lacks for a majority; undefined if none does. It asks the stores
 * themselves, because a PD that has just started has heard from none. `ownStore` is known to run.
 */
export async function missingMajority(
  pdAddress: string,
  ownStore: string | null,
  tls: ClientTls | undefined,
): Promise<string | undefined> {
  const pd = new PdClient({ endpoints: [pdAddress], tls, callerComponent: OWN_CALLER });
  try {
    const stores = await pd.getAllStores();
    if (!stores.ok) return NO_PD;
    const members = stores.value.filter(({ removed }) => !removed);
    const running = new Set<number>();
    await Promise.all(
      members.map(async ({ address, id }) => {
        if (address === ownStore || (await answers(address, tls))) running.add(id);
      }),
    );
    if (running.size === members.length) return undefined;
    const regions = await everyRegion(pd);
    return regions.ok ? majorityLack(regions.value, running, "start them") : NO_PD;
  } finally {
    pd.close();
  }
}
