/**
 * The regions that this store leads, for the batch path: comparing contexts with them needs no
 * BigInt. Hot path.
 */

import type { Region } from "../../../format/region/index.js";
import type { ReadDelegate, RegionRouter, RequestHeader } from "../../raftstore/index.js";
import { isRestoring } from "./restore_fence.js";

interface Viewed {
  /** The state of the router for which `view` was looked up. */
  seen: readonly ReadDelegate[];
  /** undefined: this store does not lead the region. */
  view: RegionView | undefined;
}

/**
 * Regions that are remembered; beyond that all are forgotten. Clients choose which regions they
 * name.
 */
const VIEWS_MAX = 65_536;

export class RegionViews {
  private readonly views = new Map<number, Viewed>();

  constructor(private readonly router: RegionRouter) {}

  /** Returns the region while its peer here leads it and holds the lease, unless a restore is unfinished. */
  region(id: number): RegionView | undefined {
    if (isRestoring(this.router)) return undefined;
    const seen = this.router.delegates();
    let viewed = this.views.get(id);
    if (viewed === undefined) {
      if (this.views.size >= VIEWS_MAX) this.views.clear();
      viewed = { seen, view: this.lookUp(id, undefined) };
      this.views.set(id, viewed);
    } else if (viewed.seen !== seen) {
      viewed.seen = seen;
      viewed.view = this.lookUp(id, viewed.view);
    }
    const { view } = viewed;
    return view?.peer.canReadLocally() ? view : undefined;
  }

  /** Returns the current view: the old object, if nothing that it shows has changed. */
  private lookUp(id: number, old: RegionView | undefined): RegionView | undefined {
    const peer = this.router.delegate(id);
    if (peer === undefined || !peer.isLeader) return undefined;
    const term = Number(peer.term);
    if (old?.peer === peer && old.region === peer.region && old.term === term) return old;
    const { region, self } = peer;
    const { confVer, version } = region;
    // The term that a request asks for was compared with `term`.
    const header = {
      regionId: id,
      confVer,
      version,
      peerId: self.id,
      storeId: self.storeId,
      term: 0n,
    };
    return { term, region, peer, header };
  }
}

/**
 * The region state against which the batch path compares contexts without per-item calls.
 */
export interface RegionView {
  readonly term: number;
  readonly region: Region;
  /** The peer that leads it here. */
  readonly peer: ReadDelegate;
  /** What a context must name; also the header with which commands of the region are proposed. */
  readonly header: RequestHeader;
}
