/** Faults of the connections of one client, which begin when it sends a commit. */
import { assert, type Prng } from "../../../src/base/index.js";
import type { StoreRpc } from "../../../src/client/ports.js";
import type { DirectPort } from "../../../src/client/rpc/direct_port.js";
import { DIRECT, isDirectWrite } from "../../../src/rpc/link/index.js";
import { BROKEN } from "../calls/late_rpc.js";
import type { LinkFault } from "./draw.js";

export interface LinkDeps {
  readonly prng: Prng;
  /** The time in which the locks of other calls come and go. */
  readonly functionMaxMs: number;
  sleep(ms: number): Promise<void>;
  /** Counts a request that has arrived after a fence, or after a cut. */
  onLate(): void;
}

const LOCKS = ["PessimisticLock", DIRECT.lock, DIRECT.lockRead];
const PREWRITES = ["Prewrite", DIRECT.prewrite, DIRECT.firstPhase];
const CUT_MS = { least: 4_000, most: 7_000 };

/**
 * Breaks the connection under some direct writes, mostly under the commits of retries. Such a write arrives after a
 * drawn time, or at the worst moment: a store has run the client's next fence, and the client still awaits the answer.
 */
function late(rpc: StoreRpc, direct: DirectPort, { functionMaxMs, onLate, prng, sleep }: LinkDeps): StoreRpc {
  let hasLocked = false;
  const kept = new Set<() => Promise<unknown>>();
  const call: DirectPort["call"] = async (path, request, patience, address) => {
    hasLocked ||= LOCKS.includes(path);
    if (!isDirectWrite(path) || !prng.ratio(hasLocked ? 7 : 1, 8)) return direct.call(path, request, patience, address);
    hasLocked = false;
    const arrive = () => direct.call(path, request, { ...patience, signal: undefined }, address);
    kept.add(arrive);
    void sleep(prng.below(prng.pick([3, functionMaxMs, 1_000, 1_000]))).then(() =>
      kept.delete(arrive) ? arrive() : undefined,
    );
    return BROKEN;
  };
  const send: StoreRpc["send"] = async (address, command, ...rest) => {
    const reply = await rpc.send(address, command, ...rest);
    if (command !== "CheckSecondaryLocks" || kept.size === 0) return reply;
    const fenced = [...kept];
    kept.clear();
    await sleep(prng.below(functionMaxMs));
    await Promise.all(fenced.map((arrive) => arrive().then(onLate)));
    return reply;
  };
  return { ...rpc, send, direct: { ...direct, call } };
}

/** From some prewrites on, holds all requests to that store for seconds. The other stores get their prewrites. */
function cut(rpc: StoreRpc, direct: DirectPort, { onLate, prng, sleep }: LinkDeps): StoreRpc {
  const cuts = new Map<string, Promise<unknown>>();
  /** A commit without locks is that of a first attempt, which the other runs cover. */
  let hasLocked = false;
  const pass = async (address: string, request: string): Promise<void> => {
    hasLocked ||= LOCKS.includes(request);
    if (hasLocked && PREWRITES.includes(request) && cuts.size === 0 && prng.ratio(2, 3)) {
      const healed = sleep(prng.range(CUT_MS.least, CUT_MS.most)).then(() => cuts.delete(address));
      cuts.set(address, healed.then(onLate));
    }
    await cuts.get(address);
  };
  const call: DirectPort["call"] = (path, request, patience, address) =>
    pass(address, path).then(() => direct.call(path, request, patience, address));
  const send: StoreRpc["send"] = (address, command, ...rest) =>
    pass(address, command).then(() => rpc.send(address, command, ...rest));
  return { ...rpc, send, direct: { ...direct, call } };
}

export function faultyRpc(fault: LinkFault, rpc: StoreRpc, deps: LinkDeps): StoreRpc {
  assert(rpc.direct !== undefined, "the client has a link");
  return { late, cut }[fault](rpc, rpc.direct, deps);
}
