/**
 * PD's HTTP API: moving timestamps forward. Restored versions keep their timestamps, and no reader sees
 * them while PD's are lower. Source: pd pkg/tso/admin.go, tso.go resetUserTimestamp.
 */
import { tsPhysical } from "../../../format/codec/index.js";
import { timeText } from "./answers.js";
import { type Answer, fail, type HttpDeps, ok, type Routes } from "./route.js";

/** Longest jump without force-use-larger. Source: pd max-gap-reset-ts. */
export const GAP_MAX_MS = 24 * 3600 * 1000;
/** The window is saved in nanoseconds, and Go's end in 2262; timestamps must go on after the jump. */
const PHYSICAL_MAX_MS = Date.UTC(2200, 0);
/** Timestamps to ask for after a jump; PD refuses each after half a second without the new window. */
const TRIES_MAX = 60;

const DONE = ok("Reset ts successfully.");
/** Not 403: BR takes that for "PD is ahead already". */
const TRY_AGAIN = fail(503, "timestamps cannot be given at the moment, please retry");

function refused(why: string): Answer {
  return fail(403, `[PD:tso:ErrResetUserTimestamp]reset user timestamp failed, ${why}`);
}

async function resetTs({ logger, tso }: HttpDeps, ts: bigint, isForced: boolean): Promise<Answer> {
  const now = await tso.next();
  if (now === undefined) return TRY_AGAIN;
  if (ts <= now) return isForced ? DONE : refused("the specified ts is smaller than now");
  const ms = Number(tsPhysical(ts));
  const jumpMs = ms - Number(tsPhysical(now));
  const fields = { ts, time: timeText(ms), jump_ms: jumpMs };
  const isBeyondAll = ms > PHYSICAL_MAX_MS;
  if (isBeyondAll || (jumpMs >= GAP_MAX_MS && !isForced)) {
    // BR goes on after this refusal, so the log may be the only place that shows it.
    logger.warn("timestamps are not reset so far; data restored at that time stays unseen", fields);
    const why = isBeyondAll
      ? "it lies after the year 2200"
      : "it is 24 hours or more ahead; check the clocks, or set force-use-larger";
    return refused(`the specified ts is too larger than now: ${why}`);
  }
  await tso.reset(ms);
  logger.warn("timestamps are moved forward on request", fields);
  // A timestamp lies inside a window that is on disk, and every later term begins above that.
  for (let tries = 0; tries < TRIES_MAX; tries++) if ((await tso.next()) !== undefined) return DONE;
  return TRY_AGAIN;
}

export const ADMIN_ROUTES: Routes = {
  "POST admin/reset-ts": (deps, { body }) => {
    const { tso, "force-use-larger": isForced = false } = body;
    const isU64 = typeof tso === "string" && /^\d{1,20}$/.test(tso) && BigInt(tso) < 1n << 64n;
    if (!isU64) return fail(400, "invalid tso value");
    if (typeof isForced !== "boolean") return fail(400, "invalid force-use-larger value");
    return resetTs(deps, BigInt(tso), isForced);
  },
};
