/**
 * A read-only client of a stopped directory sets its barriers in a PD that forgets them. When it makes way for a
 * writer, this barrier stands in for them, until the client has renewed its own at the new PD.
 *
 * Beside a reader that stays, every start of a short program meets the reader, and GC would never run. So the id
 * says since when starts have held GC back. PD keeps an expired barrier until GC moves on, which ends that count.
 *
 * PERSISTED: the id, `rutile-readers-` and Unix seconds.
 */
import { DAY_MS, LOGICAL_BITS } from "../../base/index.js";
import type { GcState } from "./gc_state.js";
import type { BarrierRequest } from "./safe_points.js";

const ID_PREFIX = "rutile-readers-";
const ID = new RegExp(`^${ID_PREFIX}\\d+$`);
/** A store may take two minutes to start, and a client renews its barrier every 20 s. */
const TTL_SECONDS = 180n;
/** The default of a client's gcHoldMaxMs. */
const HOLD_MAX_SECONDS = BigInt(DAY_MS / 1000);

/** Returns the barrier to set, and the id of one to delete after that. `lifeTimeMs` is undefined if GC has been off. */
export function readersBarrier(
  { barriers, txnSafePoint }: GcState,
  lifeTimeMs: number | undefined,
  nowSeconds: bigint,
): { readonly request: BarrierRequest; readonly outdatedId: string | undefined } {
  const former = barriers.find(({ id }) => ID.test(id));
  const since = former === undefined ? nowSeconds : BigInt(former.id.slice(ID_PREFIX.length));
  const isOver = nowSeconds - since > HOLD_MAX_SECONDS;
  // After a day, GC may go as far as it would have gone when the hold began.
  const due = isOver && lifeTimeMs !== undefined ? (since * 1000n - BigInt(lifeTimeMs)) << LOGICAL_BITS : 0n;
  const id = `${ID_PREFIX}${isOver ? nowSeconds : since}`;
  const ts = [due, former?.ts ?? 0n, txnSafePoint].reduce((a, b) => (a > b ? a : b));
  return { request: { kind: "barriers", id, ts, ttl: TTL_SECONDS }, outdatedId: isOver ? former?.id : undefined };
}
