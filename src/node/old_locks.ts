/**
 * Ends the transactions that a killed process has left in a directory. Their locks would hold up writes
 * and watches until they expire, which takes up to 20 s. Each ends as its primary key says, so a client that
 * lives after all loses no commit: at worst it gets TxnAborted.
 */

import { rethrowAssertion } from "../base/index.js";
import { startTimer } from "../base/timers/index.js";
import { connectTxnAdmin } from "../client/internal.js";
import { kvrpcpb, toBigInt } from "../format/pb/index.js";
import {
  DIRECT,
  framesOf,
  LINK_ENDPOINTS,
  type LinkServer,
  lockReadOf,
  type Pipe,
  prewritePartOf,
} from "../rpc/link/index.js";
import type { Environment } from "./process/environment.js";
import type { TikvNode } from "./tikv_node.js";

/** So many of a guest's latest transactions are remembered, and at most twice that; older locks expire. */
const REMEMBERED = 4096;
/** When locks are looked for after a guest has gone, ms. Its last requests may still wait for theirs. */
const SWEEPS_MS = [50, 1500];

export class OldLocks {
  constructor(
    private readonly links: LinkServer,
    private readonly keyMode: TikvNode["keyMode"],
    private readonly env: Pick<Environment, "logger" | "signal">,
  ) {}

  /** Ends the transactions that `isDead` names by their start_ts. Never rejects: locks that it leaves expire. */
  async resolve(isDead: (startTs: bigint) => boolean): Promise<void> {
    const { logger, signal } = this.env;
    if (this.keyMode === "V1TTL" || signal.aborted) return;
    try {
      const config = {
        pdEndpoints: LINK_ENDPOINTS,
        link: this.links.connect(),
        apiVersion: this.keyMode,
        signal,
      };
      const admin = await connectTxnAdmin(config);
      signal.addEventListener("abort", admin.close);
      const { resolvedLocks: locks } = await admin.endAll(isDead).finally(() => {
        signal.removeEventListener("abort", admin.close);
        admin.close();
      });
      if (locks > 0) logger.info("locks of an earlier process are resolved", { locks });
    } catch (error) {
      rethrowAssertion(error);
      if (!signal.aborted) logger.warn("locks of an earlier process are left to expire", {}, error);
    }
  }

  /** Returns the pipe of a guest, after whose end the transactions that came through it are ended too. */
  following(pipe: Pipe): Pipe {
    let [older, newer] = [new Set<bigint>(), new Set<bigint>()];
    const sweep = (): void => void this.resolve((ts) => newer.has(ts) || older.has(ts));
    return {
      send: (batch) => pipe.send(batch),
      hold: (isHeld) => pipe.hold(isHeld),
      close: () => pipe.close(),
      listen: (listener) =>
        pipe.listen({
          onBatch: (batch) => {
            for (const { body, label } of framesOf(batch) ?? []) {
              const startTs = lockerOf(label, body);
              if (startTs === undefined) continue;
              if (newer.size === REMEMBERED) [older, newer] = [newer, new Set()];
              newer.add(startTs);
            }
            listener.onBatch(batch);
          },
          onEnd: (why) => {
            listener.onEnd(why);
            if (newer.size > 0) for (const delayMs of SWEEPS_MS) startTimer(sweep, delayMs).unref();
          },
        }),
    };
  }
}

const startOfLock = (request: Uint8Array): bigint =>
  toBigInt(kvrpcpb.PessimisticLockRequest.decode(request).startVersion);

/** The calls that may leave locks. The other direct writes commit in one phase, or have no effect. */
const LOCKERS = new Map<string, (request: Uint8Array) => bigint>([
  ["/tikvpb.Tikv/KvPrewrite", (request) => toBigInt(kvrpcpb.PrewriteRequest.decode(request).startVersion)],
  ["/tikvpb.Tikv/KvPessimisticLock", startOfLock],
  [DIRECT.prewrite, (request) => prewritePartOf(request).startTs],
  [DIRECT.firstPhase, (request) => prewritePartOf(request).startTs],
  [DIRECT.lock, startOfLock],
  [DIRECT.lockRead, (request) => startOfLock(lockReadOf(request).lock)],
]);

/** Returns the start_ts of a request that may leave locks. */
function lockerOf(path: string, request: Uint8Array): bigint | undefined {
  try {
    return LOCKERS.get(path)?.(request);
  } catch (error) {
    rethrowAssertion(error);
    // The method refuses it.
    return undefined;
  }
}
