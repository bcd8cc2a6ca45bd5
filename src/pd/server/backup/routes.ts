/** PD's HTTP API for the writer of a continuous backup. Rutile only. */
import { fail, ok, type Routes } from "../http/route.js";

const TEXT_LENGTH_MAX = 64;
const NO_BACKUP = "no continuous backup runs; set backup.continuous on every PD";

const isShortText = (given: unknown): given is string =>
  typeof given === "string" && given.length <= TEXT_LENGTH_MAX;

export const BACKUP_ROUTES: Routes = {
  "GET backup/ledger": async ({ backupLedger }) => {
    const view = await backupLedger.view();
    return view === undefined ? fail(404, NO_BACKUP) : ok(view);
  },
  "POST backup/claim": async ({ backupLedger }, { body: { id, number, target, toTs } }) => {
    const isNumber = typeof number === "number" && Number.isSafeInteger(number) && number > 0;
    const isTs = typeof toTs === "string" && /^\d{1,20}$/.test(toTs);
    if (!isNumber || !isTs || !isShortText(id) || !isShortText(target))
      return fail(400, "expected the number and id of a segment, its toTs, and its target");
    if (!backupLedger.demandsNotices) return fail(404, NO_BACKUP);
    await backupLedger.claim({ id, number }, BigInt(toTs), target);
    return ok("The segment is claimed.");
  },
};
