/** GC a few seconds behind. Unlike in ../txn/gc.ts, only the barriers that the clients set at PD hold it back. */
import { assert, NULL_LOGGER, ok } from "../../../src/base/index.js";
import type { ClientPorts } from "../../../src/client/connect.js";
import { HOLD_AFTER_MS } from "../../../src/client/txn/gc_hold.js";
import { GcLeader } from "../../../src/node/gc_leader.js";
import { txnAdminOver } from "../../support/client/ports.js";
import type { SimCluster } from "../cluster/cluster.js";
import type { SimHost } from "../machine/host.js";
import { PdLine } from "../pd/line.js";

/** A client sets its barrier at the second check of its readers at the latest. */
const LIFE_TIME_MS = 2 * HOLD_AFTER_MS + 500;
const INTERVAL_MS = 1_000;

/** Returns `ports` with the call by which a client holds GC back. */
export function withBarriers(ports: ClientPorts, cluster: SimCluster, host: SimHost): ClientPorts {
  const line = new PdLine(cluster.network, cluster.pds, host);
  // The client's own id is not drawn from the seed.
  const updateServiceGcSafePoint = (_id: string, ttlSeconds: number, ts: bigint) =>
    line.call("barrier", `${ts}`, async ({ term }) => {
      const least = await term?.parts.gc.updateServiceSafePoint({ serviceId: host.name, ts, ttl: BigInt(ttlSeconds) });
      assert(least?.ok === true, "PD takes the barrier");
      return ok(least.value.ts);
    });
  return { ...ports, pd: { ...ports.pd, updateServiceGcSafePoint } };
}

/** Runs production's GC leader on PD's machine, to which `ports` belong. */
export function startGc({ deps, pd }: SimCluster, ports: ClientPorts, onPublished: () => void): void {
  assert(pd.term !== undefined, "PD serves");
  const admin = txnAdminOver(ports, {});
  const leader = new GcLeader(
    { runIntervalMs: INTERVAL_MS, lifeTimeMs: LIFE_TIME_MS, maxWaitMs: 0 },
    { pd: pd.term.gc, resolveLocks: (safePoint) => admin.resolve(safePoint), logger: NULL_LOGGER },
  );
  const rounds = async (): Promise<never> => {
    for (;;) {
      await ports.time.sleep(INTERVAL_MS, []);
      if ((await leader.round()).kind === "published") onPublished();
    }
  };
  rounds().catch((error: unknown) => deps.loop.fail(error));
}
