/** What a store's heartbeat says about its event loop, so that PD can split Regions by load. */
import { type pdpb, toBigInt } from "../pb/index.js";

/** A key that few calls span. */
export interface LoadCut {
  readonly key: Uint8Array;
  /** The share of the Region's load that lies before the key. */
  readonly share: number;
}

/** Where the Region that keeps its leader busy could be split. */
export interface LoadOffer {
  readonly regionId: number;
  readonly version: number;
  /** Ascending. */
  readonly cuts: readonly LoadCut[];
}

export interface LoopLoad {
  /** How busy the loop was in the last seconds, where 1 is the store's threshold for a split. */
  readonly pressure: number;
  /** The same over about ten minutes. */
  readonly meanPressure: number;
  readonly offer: LoadOffer | undefined;
}

export function loopLoadToPb({ offer, ...pressures }: LoopLoad): pdpb.ILoopLoad {
  return { ...pressures, offer: offer === undefined ? null : { ...offer, cuts: [...offer.cuts] } };
}

export function loopLoadFromPb({ meanPressure, offer, pressure }: pdpb.LoopLoad): LoopLoad {
  if (offer === null) return { pressure, meanPressure, offer: undefined };
  const [regionId, version] = [Number(toBigInt(offer.regionId)), Number(toBigInt(offer.version))];
  // A decoded key is a view of its whole message.
  const cuts = offer.cuts.map(({ key, share }) => ({ key: new Uint8Array(key), share }));
  return { pressure, meanPressure, offer: { regionId, version, cuts } };
}
