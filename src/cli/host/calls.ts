/** What `ctl host` asks of a cluster whose leader may change meanwhile. */
import { status } from "@grpc/grpc-js";
import { parseAddress } from "../../base/config/index.js";
import { errorMessage, type Result, ToolError } from "../../base/index.js";
import { retry } from "../../base/timers/index.js";
import { type MethodInfo, methodInfo, type rutilepb } from "../../format/pb/index.js";
import { type GroupedStore, groupOf } from "../../format/region/index.js";
import { addressOf, type CallFailure, callUnary, openChannel, type PdClient } from "../../pd_client/index.js";
import { askPd, mustPd, PdRefusal } from "../../tools/import_export/index.js";

const POLL_MS = 250;
/** A host may have to wait for the others, and stop its etcd. */
const CALL_TIMEOUT_MS = 30_000;
/** Outlasts an election, and the first reports to the new leader. */
export const PATIENCE_MS = 60_000;

/** An answer that waiting does not change. */
export class FinalAnswer extends ToolError {}

export interface StoreState extends GroupedStore {
  readonly address: string;
  readonly regions: number;
}

export async function callHost<Request, Response>(
  pd: PdClient,
  address: string,
  method: MethodInfo<Request, unknown, never, Response>,
  request: Request,
): Promise<Result<Response, CallFailure>> {
  const channel = openChannel(address, pd.tls);
  const reply = await callUnary(channel, method, request, CALL_TIMEOUT_MS);
  channel.close();
  if (reply.ok || ![status.FAILED_PRECONDITION, status.PERMISSION_DENIED].includes(reply.error.status)) return reply;
  throw new FinalAnswer(reply.error.message);
}

/** Repeats `work` while it throws something that may pass. After `limitMs` it throws that. */
export function patiently<T>(limitMs: number, work: () => Promise<T>): Promise<T> {
  const mayPass = (error: unknown): boolean =>
    error instanceof PdRefusal ? error.status === 503 : error instanceof ToolError && !(error instanceof FinalAnswer);
  return retry({ pauseMs: POLL_MS, limitMs }, work, mayPass).catch((error) => {
    throw mayPass(error) ? new ToolError(`${errorMessage(error)}; run the command again`) : error;
  });
}

/** Lets the hosts `ids` leave, and returns all hosts. A cluster on an external etcd has none. */
export async function askToLeave(
  pd: PdClient,
  ids: string[],
  isCheck: boolean,
  verdict?: rutilepb.ILossVerdict,
): Promise<rutilepb.HostRecord[]> {
  const url = mustPd(await pd.getMembers()).find(({ isLeader }) => isLeader)?.clientUrls[0] ?? "";
  const method = methodInfo("rutilepb.Hosts", "Remove");
  const reply = await callHost(pd, addressOf(url) ?? url, method, { ids, isCheck, verdict });
  if (reply.ok) return reply.value.roster?.hosts ?? [];
  if (reply.error.status === status.UNIMPLEMENTED) return [];
  throw new ToolError(`PD at ${url}: ${reply.error.message}`);
}

/** Resolves once the hosts `ids` have no part in the cluster. */
export function retireHosts(pd: PdClient, ids: string[], limitMs: number): Promise<void> {
  return patiently(limitMs, async () => {
    const left = (await askToLeave(pd, ids, false)).find(({ id, state }) => ids.includes(id) && state !== "removed");
    if (left !== undefined) throw new ToolError(`${left.address} still has its etcd member`);
  });
}

interface StoresAnswer {
  readonly stores: readonly {
    readonly store: GroupedStore & { readonly address: string; readonly state_name: string };
    readonly status: { readonly region_count?: number };
  }[];
}

/** Returns the stores that are no Tombstones, or with `areRemoved` those that are. */
export async function storesOf(pd: PdClient, areRemoved = false): Promise<StoreState[]> {
  if (!mustPd(await pd.isBootstrapped())) return [];
  const { stores } = (await askPd(pd, "GET", areRemoved ? "stores?state=2" : "stores")) as StoresAnswer;
  return stores
    .filter(({ store }) => (store.state_name === "Tombstone") === areRemoved)
    .map((it) => ({
      id: it.store.id,
      address: it.store.address,
      labels: it.store.labels,
      regions: it.status.region_count ?? 0,
    }));
}

/**
 * Returns whether one of the hosts runs the store. `known` includes removed stores, because the others outlive a first
 * store that was removed. A host without a store has no address for it, and neither has a store that has lost its own.
 */
export function runsStore(
  hosts: readonly Pick<rutilepb.HostRecord, "storeAddress">[],
  known: readonly StoreState[],
  store: StoreState,
): boolean {
  const { address } = known.find(({ id }) => id === groupOf(store)) ?? store;
  return address !== "" && hosts.some(({ storeAddress }) => storeAddress === address);
}

/** Returns the host of host:port, without the brackets of IPv6. */
export function hostPartOf(address: string): string {
  return parseAddress(address)?.host ?? address.replace(/^\[(.*)\]$/, "$1");
}
