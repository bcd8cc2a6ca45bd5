/** The first steps of a store's stop: it hands its regions over, then lets running requests finish. */
import type { Logger } from "../../base/index.js";
import type { RaftTransport, TikvServer } from "../../store/server/index.js";
import type { RunningStore } from "../../store/storage/index.js";
import type { Environment } from "./environment.js";

/** The shares of the grace period after which each step ends. The rest is for storage and the engine. */
const HANDOVER_SHARE = 0.5;
const DRAIN_SHARE = 0.75;

interface ServingStore {
  readonly server: TikvServer;
  readonly store: RunningStore;
  readonly others: RaftTransport["checkLeader"];
  readonly handsOver: (() => boolean) | undefined;
}

/** Adds both steps to the stop. */
export function addLeaving(
  { handsOver, others, server, store }: ServingStore,
  graceMs: number,
  { clock, logger, shutdown }: Pick<Environment, "clock" | "shutdown"> & { readonly logger: Logger },
): void {
  let tookMs = 0;
  shutdown.add("grpc server", () => server.stop(Math.max(0, graceMs * DRAIN_SHARE - tookMs)));
  shutdown.add("handover", async () => {
    if (handsOver?.() === false) return;
    const beganMs = clock.monotonicMs();
    const { ledAfter, ledBefore, unsettled } = await store.handOver(
      (...question) => others.askSuccessor(...question),
      graceMs * HANDOVER_SHARE,
    );
    tookMs = Math.round(clock.monotonicMs() - beganMs);
    const fields = { leaders: ledBefore, leaders_left: ledAfter, took_ms: tookMs };
    if (unsettled > 0) {
      logger.warn("stopping although regions still need this store", {
        regions: unsettled,
        ...fields,
      });
    } else if (ledAfter > 0) logger.info("leaders stay on this store, because no other store can take over", fields);
    else logger.info("leaders are handed over", fields);
  });
}
