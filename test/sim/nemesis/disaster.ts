/**
 * Loses stores for good, and recovers while the survivors and PD still crash. New machines take the
 * place of the lost ones.
 */
import type { Prng } from "../../../src/base/index.js";
import type { SimCluster } from "../cluster/cluster.js";
import { CheckFailed } from "../cluster/view.js";
import { type SimOptions, storeAddress } from "../options.js";
import type { RunUntil } from "../workload/workload.js";

const RECOVERY_MAX_US = 400_000_000;
const CRASHES_MAX = 4;

/**
 * Returns the options of a run with a disaster. Two seeds in three have two replicas and lose one store:
 * the other replica has every acknowledged write, so clients must not notice anything. The third loses
 * all stores but one or two, and data with them.
 */
export function withDisaster(options: SimOptions): SimOptions {
  const { faults, seed } = options;
  const short = {
    ...options,
    safetyUs: 8_000_000 + Number(seed % 17n) * 1_000_000,
    faults: { ...faults, merge: seed % 2n === 0n ? 32 : 0 },
    hibernates: false,
  };
  return seed % 3n === 2n ? { ...short, disaster: "lossy" } : { ...short, disaster: "lossless", replicas: 2 };
}

/** A machine may be lost while its store starts. Then only PD may know its id, by its address. */
export interface LostStores {
  readonly ids: readonly number[];
  readonly addresses: readonly string[];
}

/** Destroys some machines. */
export function loseStores(cluster: SimCluster, prng: Prng): LostStores {
  const { disaster } = cluster.deps.options;
  const left = [...cluster.stores];
  const count = disaster === "lossless" ? 1 : Math.max(2, left.length - prng.range(1, 3));
  const lost = Array.from({ length: count }, () => left.splice(prng.below(left.length), 1)).flat();
  const ids = lost.map((store) => cluster.replace(store)).filter((id) => id !== 0);
  return { ids, addresses: lost.map(({ number }) => storeAddress(number)) };
}

/** Does what an operator does: starts the recovery, again if PD has forgotten it. */
export async function recover(cluster: SimCluster, lost: LostStores, prng: Prng, runUntil: RunUntil): Promise<void> {
  let crashes = prng.below(CRASHES_MAX + 1);
  let refusal: string | undefined;
  const isDone = await runUntil(RECOVERY_MAX_US, () => {
    cluster.startPds();
    const { pd } = cluster;
    for (const store of cluster.stores) store.restart();
    const { recovery } = pd;
    if (recovery === undefined) return false;
    if (recovery.journal.at(-1)?.info === "Unsafe recovery Finished") return true;
    if (!recovery.isRunning) {
      // A PD from an older copy does not know a store that joined later, and says to leave it out.
      const failedIds = [...new Set([...lost.ids, ...pd.storeIdsAt(lost.addresses)])].filter((id) => pd.knowsStore(id));
      refusal = recovery.start({ failedIds, isDryRun: false, timeoutMs: RECOVERY_MAX_US });
    } else if (crashes > 0 && recovery.journal.length > 1 && prng.ratio(1, 12)) {
      crashes--;
      prng.pick([pd, ...cluster.stores]).crash();
    }
    return false;
  });
  const stages = cluster.pd.recovery?.journal.slice(-4).map(({ details, info }) => `${info}: ${details}`);
  if (!isDone) throw new CheckFailed("recovery", `does not end: ${refusal ?? stages?.join("; ")}`);
}
