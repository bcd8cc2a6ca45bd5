/** `rutile ctl raft`: what each store that has a peer of a Region keeps about its log. */
import type { Command } from "commander";
import { errorMessage, rethrowAssertion } from "../../base/index.js";
import { eraftpb, methodInfo, raft_serverpb, toBigInt } from "../../format/pb/index.js";
import { countFrom, idOf } from "./arguments.js";
import type { CtlContext } from "./context.js";
import { type DebugClient, mustLocate, withDebug } from "./debug_client.js";
import { bytesText, type Row } from "./output.js";

const REGION_INFO = methodInfo("debugpb.Debug", "RegionInfo");
const RAFT_LOG = methodInfo("debugpb.Debug", "RaftLog");

/** Adds `raft` to `ctl`. */
export function addRaftCommand(ctl: Command, context: CtlContext): void {
  ctl
    .command("raft")
    .description("shows the Raft log state of a Region on each of its stores: term, commit, applied")
    .argument("<region>", "region id", idOf)
    .option("--index <index>", "show this entry of the log instead", countFrom(1))
    .action((regionId: number, { index }: { index?: number }) =>
      withDebug(context, async (debug, pd) => {
        const { leader, peers } = await mustLocate(pd, regionId);
        const rows = peers.map(async ({ id, storeId }) => ({
          store: storeId,
          peer: id,
          leader: leader?.id === id,
          ...(await peerRow(debug, storeId, regionId, index)),
        }));
        return Promise.all(rows);
      }),
    );
}

async function peerRow(
  debug: DebugClient,
  storeId: number,
  regionId: number,
  logIndex: number | undefined,
): Promise<Row> {
  try {
    const row =
      logIndex === undefined
        ? logRow(await debug.ask(storeId, REGION_INFO, { regionId }))
        : entryRow((await debug.ask(storeId, RAFT_LOG, { regionId, logIndex })).entry ?? undefined);
    return { ...row, problem: undefined };
  } catch (error) {
    rethrowAssertion(error);
    return { ...(logIndex === undefined ? logRow({}) : entryRow()), problem: errorMessage(error) };
  }
}

function entryRow(entry?: eraftpb.Entry): Row {
  return {
    term: entry && toBigInt(entry.term),
    type: entry && eraftpb.EntryType[entry.entryType],
    data: entry && bytesText(entry.data, true),
  };
}

interface Info {
  readonly raftLocalState?: raft_serverpb.IRaftLocalState | null;
  readonly raftApplyState?: raft_serverpb.IRaftApplyState | null;
  readonly regionLocalState?: raft_serverpb.IRegionLocalState | null;
}

function logRow({ raftApplyState, raftLocalState, regionLocalState }: Info): Row {
  const hard = raftLocalState?.hardState && eraftpb.HardState.create(raftLocalState.hardState);
  const raft = raftLocalState && raft_serverpb.RaftLocalState.create(raftLocalState);
  const apply = raftApplyState && raft_serverpb.RaftApplyState.create(raftApplyState);
  const first = raftApplyState?.truncatedState?.index;
  const local = regionLocalState && raft_serverpb.RegionLocalState.create(regionLocalState);
  return {
    state: local ? raft_serverpb.PeerState[local.state] : undefined,
    term: hard ? toBigInt(hard.term) : undefined,
    vote: hard ? toBigInt(hard.vote) : undefined,
    commit: hard ? toBigInt(hard.commit) : undefined,
    last: raft ? toBigInt(raft.lastIndex) : undefined,
    applied: apply ? toBigInt(apply.appliedIndex) : undefined,
    truncated: first === undefined || first === null ? undefined : toBigInt(first),
  };
}
