/**
 * What a peer knows of a change of peers that others have applied and it has not. Pure. An endorser is a
 * voter whose log was no newer than this peer's after that change was committed; see src/store/raftstore/rules.md.
 */
import { assert, equalBytes, utf8 } from "../../../base/index.js";
import type { Region, RegionEpoch } from "../../../format/region/index.js";
import { jointVote, type Message } from "../../raft/index.js";
import { confStateOf } from "../region/conf_state.js";

export class NewerPeers {
  private heardConfVer = 0;
  private endorsers: { readonly confVer: number; readonly ids: Set<number> } | undefined;

  /** Notes the epoch of a message. */
  onHeard({ confVer }: RegionEpoch): void {
    if (confVer > this.heardConfVer) this.heardConfVer = confVer;
  }

  /** Whether an entry is committed that raises this conf version. */
  existFor({ confVer }: RegionEpoch): boolean {
    return this.heardConfVer > confVer;
  }

  /** Returns the context of a pre-vote. An answer that repeats it was given after the commit. */
  question(region: Region): Uint8Array {
    assert(this.existFor(region), "endorsers are asked only after the commit");
    return utf8(`Outdated ${region.confVer}`);
  }

  isEndorser(region: Region, { context, reject }: Message): boolean {
    return !reject && this.existFor(region) && equalBytes(context, this.question(region));
  }

  /** Returns whether every quorum of the region has an endorser, with this one. */
  addEndorser(region: Region, id: number): boolean {
    const { confVer } = region;
    if (this.endorsers?.confVer !== confVer) this.endorsers = { confVer, ids: new Set() };
    const ids = this.endorsers.ids.add(id);
    const { voters, votersOutgoing } = confStateOf(region);
    return jointVote(voters, votersOutgoing, (voter) => !ids.has(voter)) === "lost";
  }
}
