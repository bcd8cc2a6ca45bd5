/**
 * Commits as TiKV's clients and those of 0.7.0 do: in one phase or async, by the Prewrite RPC. Rutile's client does
 * that only by direct calls, so this port turns those into Prewrites, one for each Region. It declines all other calls.
 */
import { equalBytes, err, keyInRange, ok } from "../../../src/base/index.js";
import type { ClientPorts } from "../../../src/client/connect.js";
import type { StoreRpc } from "../../../src/client/ports.js";
import type { SendReply } from "../../../src/client/rpc/batch_conn.js";
import type { DirectPort } from "../../../src/client/rpc/direct_port.js";
import { minCommitTsOf } from "../../../src/client/txn/commit/plan.js";
import { composeTs, expiresTsAfter, tsPhysical } from "../../../src/format/codec/index.js";
import { fromBigInt, kvrpcpb, toBigInt } from "../../../src/format/pb/index.js";
import {
  DECLINED,
  DIRECT,
  packWriteResponse,
  prewritePartOf,
  WRITE_DECLINED,
  type WriteOutcome,
  writeOf,
} from "../../../src/rpc/link/index.js";
import type { SimCluster } from "../cluster/cluster.js";

/** How far commit_ts may lie above the prewrite: client-go's bound, and a quarter of the shortest TTL. */
const WINDOW_MS = { plain: 2000n, expiring: 250n };
const UNKNOWN = { kind: "unknown", why: "some keys may be locked" } as const;

/** Returns the Prewrite of a direct call, without its timestamps; undefined if the call is of another kind. */
function prewriteOf(path: string, bytes: Uint8Array) {
  if (path === DIRECT.prewrite) return { hasExpiries: false, ...prewritePartOf(bytes) };
  const write = path === DIRECT.write ? writeOf(bytes) : undefined;
  return write?.isBlind ? undefined : write;
}

function stamp(request: kvrpcpb.PrewriteRequest, startTs: bigint, nowTs: bigint, hasExpiries: boolean): void {
  const latestTs = composeTs(tsPhysical(nowTs) + WINDOW_MS[hasExpiries ? "expiring" : "plain"], 0n);
  const givenTs = toBigInt(request.maxCommitTs) || latestTs;
  request.startVersion = fromBigInt(startTs);
  request.minCommitTs = fromBigInt(nowTs + 1n);
  request.maxCommitTs = fromBigInt(givenTs < latestTs ? givenTs : latestTs);
  for (const mutation of hasExpiries ? request.mutations : []) {
    const life = toBigInt(mutation.expiresTs);
    if (life !== 0n) mutation.expiresTs = fromBigInt(expiresTsAfter(nowTs, tsPhysical(life)));
  }
}

/** Divides a request among the Regions that PD knows. Returns undefined unless each has a peer on the store. */
function byRegion(request: kvrpcpb.PrewriteRequest, storeId: number, { pd }: SimCluster, { mode }: ClientPorts) {
  const parts: kvrpcpb.IPrewriteRequest[] = [];
  for (let from = 0; from < request.mutations.length;) {
    const rest = request.mutations.slice(from);
    const region = pd.find(mode.toPd((rest[0] as kvrpcpb.Mutation).key))?.meta;
    const peer = region?.peers.find((it) => it.storeId === storeId);
    if (region === undefined || peer === undefined) return undefined;
    const { confVer, endKey, id, startKey, version } = region;
    const mutations = rest.filter(({ key }) => keyInRange(mode.toPd(key), startKey, endKey));
    const hasPrimary = mutations.some(({ key }) => equalBytes(key, request.primaryLock));
    parts.push({
      ...request,
      context: { ...request.context, regionId: id, regionEpoch: { confVer, version }, peer: { id: peer.id, storeId } },
      mutations,
      pessimisticActions: request.pessimisticActions.slice(from, from + mutations.length),
      secondaries: hasPrimary ? request.secondaries : [],
    });
    from += mutations.length;
  }
  return parts;
}

function outcomeOf(reply: SendReply): WriteOutcome {
  if (!reply.ok) return reply.error.sent ? UNKNOWN : WRITE_DECLINED;
  const { errors, minCommitTs, onePcCommitTs, regionError } = reply.value as kvrpcpb.PrewriteResponse;
  if (regionError?.undeterminedResult) return UNKNOWN;
  if (regionError !== null || errors.length > 0) return WRITE_DECLINED;
  const commitTs = toBigInt(onePcCommitTs) || toBigInt(minCommitTs);
  return commitTs === 0n ? UNKNOWN : { kind: "written", commitTs };
}

/** Returns `ports` with `rpc`, over which they also send the Prewrites of their direct calls. */
export function withPrewritePort(cluster: SimCluster, ports: ClientPorts, rpc: StoreRpc): ClientPorts {
  const call: DirectPort["call"] = async (path, bytes, { signal, timeoutMs }, address) => {
    const given = prewriteOf(path, bytes);
    const now = given && (await ports.pd.getTimestamps(1));
    if (given?.startTs === undefined || !now?.ok) return ok(DECLINED);
    const request = kvrpcpb.PrewriteRequest.decode(given.prewrite);
    stamp(request, given.startTs, now.value, given.hasExpiries);
    const parts = byRegion(request, Number(address), cluster, ports);
    if (parts === undefined || (request.tryOnePc && parts.length > 1)) return ok(DECLINED);
    const replies = await Promise.all(parts.map((part) => rpc.send(address, "Prewrite", part, timeoutMs, signal)));
    const outcomes = replies.map(outcomeOf);
    if (outcomes.every(({ kind }) => kind === "declined")) return ok(DECLINED);
    if (outcomes.some(({ kind }) => kind !== "written"))
      return err({ kind: "timeout", message: UNKNOWN.why, sent: true });
    return ok(packWriteResponse({ outcome: { kind: "written", commitTs: minCommitTsOf(outcomes) } }));
  };
  return { ...ports, rpc: { ...rpc, direct: { stampsWrites: false, reaches: () => true, call } } };
}
