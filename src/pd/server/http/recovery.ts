/** PD's HTTP API: unsafe recovery, as pd-ctl asks for it. "dry-run" is Rutile's own. */
import { parseId } from "../../core/index.js";
import { bootstrapped, fail, ok, type Routes } from "./route.js";

const TIMEOUT_SECONDS = 600;

/** Returns undefined unless `stores` is a list of ids, one at least. */
function idsOf(stores: unknown): number[] | undefined {
  const ids = Array.isArray(stores) ? stores.map(parseId) : [];
  return ids.length === 0 || ids.includes(undefined) ? undefined : (ids as number[]);
}

export const RECOVERY_ROUTES: Routes = bootstrapped({
  "POST admin/unsafe/remove-failed-stores": ({ cluster }, { body }) => {
    const { "auto-detect": detects = false, "dry-run": isDryRun = false, timeout = TIMEOUT_SECONDS } = body;
    if (typeof detects !== "boolean" || typeof isDryRun !== "boolean")
      return fail(400, "auto-detect and dry-run must be true or false");
    const failedIds = idsOf(body.stores);
    if (detects !== (failedIds === undefined))
      return fail(400, "Store ids are invalid: give either a list of them or auto-detect");
    if (typeof timeout !== "number" || timeout <= 0) return fail(400, "timeout must be a positive number of seconds");
    const wrong = cluster.recovery.start({ failedIds, isDryRun, timeoutMs: timeout * 1000 });
    return wrong === undefined ? ok("Request has been accepted.") : fail(500, wrong);
  },
  "GET admin/unsafe/remove-failed-stores/show": ({ cluster }) => {
    const stages = cluster.recovery.journal.map(({ details, info, timeMs }) => {
      return { info, time: new Date(timeMs).toISOString(), details };
    });
    return ok(stages.length > 0 ? stages : [{ info: "No on-going recovery." }]);
  },
});
