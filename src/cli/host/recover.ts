/** `ctl host recover`: first PD from the survivor's copy, then the Regions, then the roster. */
import { status } from "@grpc/grpc-js";
import { ToolError } from "../../base/index.js";
import { methodInfo, type rutilepb } from "../../pb/index.js";
import { addressOf, type PdClient } from "../../pd_client/index.js";
import type { CtlContext } from "../ctl/context.js";
import { removeFailedStores } from "../ctl/unsafe.js";
import {
  callHost,
  hasStoreAt,
  hostPartOf,
  PATIENCE_MS,
  patiently,
  retireHosts,
  storesOf,
} from "./calls.js";

const RECOVER = methodInfo("rutilepb.Hosts", "Recover");

const LOST_WRITES = [
  "Acknowledged writes that no survivor had received are lost, and a transaction may be half applied.",
  "A range that had no replica on a survivor comes back empty.",
];
const LOST_SETTINGS =
  "PD goes on from this host's copy, which may lack the last changes of its settings.";

/** Asks the first host of --pd that answers. There may be no leader to ask. */
async function askSurvivor(
  context: CtlContext,
  pd: PdClient,
  isConfirmed: boolean,
): Promise<rutilepb.RecoverHostsResponse> {
  const failures: string[] = [];
  for (const endpoint of await context.endpoints()) {
    const reply = await callHost(pd, addressOf(endpoint) ?? endpoint, RECOVER, { isConfirmed });
    if (reply.ok) return reply.value;
    if (reply.error.status === status.UNIMPLEMENTED) {
      const advice = "use `rutile ctl unsafe remove-failed-stores` and `rutile ctl pd recover`";
      throw new ToolError(`the PD at ${endpoint} does not run its own etcd; ${advice}`);
    }
    failures.push(`${endpoint}: ${reply.error.message}`);
  }
  throw new ToolError(`${failures.join("; ")}; start a surviving host, and name it with --pd`);
}

/** Returns a line for each range that loses its majority with the stores of the lost hosts. */
async function giveUpStores(
  pd: PdClient,
  loss: rutilepb.RecoverHostsResponse,
  isDryRun: boolean,
): Promise<readonly string[]> {
  const isOn = (hosts: readonly rutilepb.HostRecord[], address: string): boolean =>
    hosts.some((host) => hostPartOf(host.address) === hostPartOf(address));
  const isLost = (address: string): boolean =>
    hasStoreAt(loss.lost, address) || (isOn(loss.lost, address) && !isOn(loss.survivors, address));
  const stores = await patiently(PATIENCE_MS, () => storesOf(pd));
  const ids = stores.filter(({ address }) => isLost(address)).map(({ id }) => id);
  return ids.length === 0 ? [] : removeFailedStores(pd, ids, { isDryRun });
}

export async function recoverHosts(
  context: CtlContext,
  pd: PdClient,
  isConfirmed: boolean,
): Promise<void> {
  const loss = await askSurvivor(context, pd, isConfirmed);
  const [lost = [], survivors = []] = [loss.lost, loss.survivors].map((hosts) =>
    hosts.map(({ address }) => address),
  );
  const facts = { lost, survivors, pd_is_rebuilt: loss.isForced, is_done: isConfirmed };
  if (lost.length === 0 && !loss.isForced) {
    context.printOne("All hosts answer, so there is nothing to recover.", { ...facts, ranges: [] });
    return;
  }
  // Only a PD that leads can ask the stores.
  const canAsk = isConfirmed || !loss.isForced;
  if (canAsk)
    context.note("Asking the surviving stores for their replicas; this can take a minute.");
  const ranges = canAsk ? await giveUpStores(pd, loss, !isConfirmed) : [];
  if (isConfirmed)
    await retireHosts(
      pd,
      loss.lost.map(({ id }) => id),
      PATIENCE_MS,
    );
  const mayLose = !canAsk || ranges.length > 0;
  const lines = [
    `Lost: ${lost.join(", ") || "the data of etcd"}. Surviving: ${survivors.join(", ")}.`,
    ...ranges,
    ...(mayLose ? LOST_WRITES : ["No range has lost its majority, so no write is lost."]),
    ...(loss.isForced ? [LOST_SETTINGS] : []),
    isConfirmed
      ? "The cluster serves again. The lost hosts can join with empty directories."
      : "Nothing has changed. If a lost host can still be started, start it. To give them up for good, add --yes.",
  ];
  context.printOne(lines.join("\n"), { ...facts, ranges });
}
