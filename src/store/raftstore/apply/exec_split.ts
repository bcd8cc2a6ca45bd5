/**
 * Applies a split: divides the region's range at the split keys, and writes the states of the new
 * regions in the same batch as the region's own new state. Only splits create regions after
 * bootstrap.
 * Source: tikv raftstore/store/fsm/apply.rs exec_batch_split.
 */
import { assert, compareBytes, err, keyInRange, ok, type Result } from "../../../base/index.js";
import { regionStateKey } from "../../../format/codec/index.js";
import { keyNotInRegion, type PeerInfo, type Region, type RegionError } from "../../../format/region/index.js";
import type { LoggedAdmin } from "../log/cmd_codec.js";
import type { SplitPart } from "../types/commands.js";
import { encodeRegionLocalState, PEER_STATE, putInitialStates } from "../types/local_state.js";
import { type ExecInput, type ExecOutcome, refused } from "./exec.js";

type Split = Extract<LoggedAdmin, { readonly kind: "split" }>;

/** Applies the whole split or nothing. */
export function execSplit(input: ExecInput<Split>): ExecOutcome {
  const { region, command, states } = input;
  const split = splitRegion(region, command.parts, command.rightDerive);
  if (!split.ok) return split;
  const { regions, derived } = split.value;
  const notCreated: number[] = [];
  const haveStates = input.deps.haveRegionStates(regions.map(({ id }) => id));
  for (const [i, part] of regions.entries()) {
    if (part === derived) continue;
    if (!claim(part, haveStates[i] === true, input)) {
      notCreated.push(part.id);
      continue;
    }
    putInitialStates(states, part);
  }
  putRegionState(input, derived);
  return ok({
    regions,
    region: derived,
    siblings: regions.filter((part) => part !== derived),
    result: { kind: "split", index: input.entry.index, regions, derived, notCreated },
  });
}

function putRegionState({ states }: ExecInput<Split>, region: Region): void {
  const record = encodeRegionLocalState({ state: PEER_STATE.Normal, region });
  states.put("raft", regionStateKey(region.id), record);
}

/**
 * Whether the split creates the peer of a new region here. It does not if a message has created a
 * peer with another id, if the region already has a state, or if it has taken over another region since:
 * it has then moved on without this peer.
 */
function claim(region: Region, hasState: boolean, { deps }: ExecInput<Split>): boolean {
  const own = region.peers.find((peer) => peer.storeId === deps.storeId);
  if (own === undefined || deps.isBeforeMerge(region)) return false;
  const [regionId, peerId] = [region.id, own.id];
  const claimed = deps.creates.claimForSplit(regionId, peerId);
  if (claimed === "taken") return false;
  if (!hasState) return true;
  assert(claimed === "free", "an uninitialised peer has no region state");
  deps.creates.releaseSplit(regionId, peerId);
  return false;
}

export interface SplitRegions {
  /** In key order. */
  readonly regions: readonly Region[];
  /** The region that keeps the id; one of `regions`. */
  readonly derived: Region;
}

/**
 * Returns the regions that result from a split of `region`, or why it is refused: no parts, a part
 * without a key, a wrong number of peer ids, or keys that do not ascend strictly inside the region.
 * The peers of each new region are on the same stores, with the same roles, as those of `region`.
 * With `rightDerive` the region of a part ends at the part's key, else it starts there.
 */
export function splitRegion(
  region: Region,
  parts: readonly SplitPart[],
  rightDerive: boolean,
): Result<SplitRegions, RegionError> {
  const problem = checkParts(region, parts);
  if (problem !== undefined) return err(problem);
  const version = region.version + parts.length;
  const bounds = [region.startKey, ...parts.map((part) => part.splitKey), region.endKey];
  const derivedAt = rightDerive ? parts.length : 0;
  const regions: Region[] = [];
  for (let i = 0; i <= parts.length; i++) {
    const part = parts[rightDerive ? i : i - 1];
    const range = { startKey: bounds[i] as Uint8Array, endKey: bounds[i + 1] as Uint8Array };
    const base = { ...region, ...range, version };
    if (i === derivedAt || part === undefined) regions.push(base);
    else regions.push({ ...base, id: part.newRegionId, peers: newPeers(region, part) });
  }
  return ok({ regions, derived: regions[derivedAt] as Region });
}

function newPeers(region: Region, part: SplitPart): readonly PeerInfo[] {
  return region.peers.map((peer, i) => ({ ...peer, id: part.newPeerIds[i] as number }));
}

function checkParts(region: Region, parts: readonly SplitPart[]): RegionError | undefined {
  if (parts.length === 0) return refused("missing split requests").error;
  let last: Uint8Array | undefined;
  for (const { splitKey, newPeerIds } of parts) {
    if (splitKey.length === 0) return refused("missing split key").error;
    if (last !== undefined && compareBytes(splitKey, last) <= 0) {
      return refused("invalid split request: split keys do not ascend").error;
    }
    if (newPeerIds.length !== region.peers.length) {
      const [got, need] = [newPeerIds.length, region.peers.length];
      return refused(`invalid new peer id count, need ${need} but got ${got}`).error;
    }
    const inside =
      keyInRange(splitKey, region.startKey, region.endKey) && compareBytes(splitKey, region.startKey) !== 0;
    if (!inside) return keyNotInRegion(splitKey, region);
    last = splitKey;
  }
  return undefined;
}
