/**
 * A program whose clock is fast, and which makes its own timestamps: it reads ahead of PD. Its answers are not checked.
 * The checkers of the other clients fire if a store then commits in the future.
 */
import { utf8 } from "../../../src/base/index.js";
import { composeTs, tsPhysical } from "../../../src/format/codec/index.js";
import { fromBigInt } from "../../../src/format/pb/index.js";
import type { SimCluster } from "../cluster/cluster.js";
import type { SimHost } from "../machine/host.js";
import { exponential, scaled, stream } from "../options.js";
import { pause } from "./frail_steps.js";
import { askReplica, clientPorts } from "./ports.js";

/** The last digits of the seeds that have this program. */
const SEED_DIGITS = [5n, 8n];
const STREAM = 97n;
const THINK_US = 300_000;
/** Within a store's estimate of PD's clock, beyond it, and beyond max-drift. */
const AHEAD_MAX_MS = [100, 100, 2_000, 30_000, 120_000];
const CONTEXTS = [{}, { staleRead: true }, { replicaRead: true }];

export async function readAhead(
  cluster: SimCluster,
  host: SimHost,
  keys: readonly string[],
  isStopping: () => boolean,
): Promise<void> {
  const { options } = cluster.deps;
  if (!SEED_DIGITS.includes(options.seed % 10n)) return;
  const prng = stream(options.seed, STREAM);
  const ports = clientPorts(cluster, host, prng, "txn");
  while (!isStopping()) {
    const now = await ports.pd.getTimestamps(1);
    if (now.ok) {
      const aheadMs = BigInt(prng.range(1, prng.pick(AHEAD_MAX_MS)));
      await askReplica(ports, prng, options, {
        command: "Get",
        key: utf8(prng.pick(keys)),
        context: prng.pick(CONTEXTS),
        fields: { version: fromBigInt(composeTs(tsPhysical(now.value) + aheadMs, 0n)) },
      });
    }
    await pause(host, exponential(prng, scaled(options, THINK_US)));
  }
}
