/** PD's HTTP API for the writer of a continuous backup. Rutile only. */
import { fail, ok, type Routes } from "../http/route.js";

const TEXT_LENGTH_MAX = 64;
const RECORD_LENGTH_MAX = 4096;
const NO_BACKUP = "no continuous backup runs; set backup.continuous on every PD";

const isShortText = (given: unknown): given is string =>
  typeof given === "string" && given.length <= TEXT_LENGTH_MAX;

const isTs = (given: unknown): given is string =>
  typeof given === "string" && /^\d{1,20}$/.test(given);

const isTsOrNone = (given: unknown): given is string | undefined =>
  given === undefined || isTs(given);

/** A text of the writer's, which PD only keeps. */
const isRecord = (given: unknown): given is string =>
  typeof given === "string" && given.length <= RECORD_LENGTH_MAX;

export const BACKUP_ROUTES: Routes = {
  "GET backup/ledger": async ({ backupLedger }) => {
    const view = await backupLedger.view();
    return view === undefined ? fail(404, NO_BACKUP) : ok(view);
  },
  "POST backup/claim": async ({ backupLedger }, { body }) => {
    const { id, number, restorableTs, target, toTs } = body;
    const isNumber = typeof number === "number" && Number.isSafeInteger(number) && number > 0;
    if (
      !isNumber ||
      !isTs(toTs) ||
      !isTsOrNone(restorableTs) ||
      !isShortText(id) ||
      !isShortText(target)
    )
      return fail(400, "expected the number and id of a segment, its toTs, and its target");
    if (!backupLedger.demandsNotices) return fail(404, NO_BACKUP);
    await backupLedger.claim({ id, number }, BigInt(toTs), target, restorableTs);
    return ok("The segment is claimed.");
  },
  "POST backup/memory": async ({ backupLedger }, { body }) => {
    const { base, generation, isNew, restorableTs, target } = body;
    const isBase = base === undefined || isRecord(base);
    if (!isRecord(generation) || !isBase || !isTsOrNone(restorableTs) || !isShortText(target))
      return fail(400, "expected the generation of a writer and its target");
    if (!backupLedger.demandsNotices) return fail(404, NO_BACKUP);
    await backupLedger.remember({ base, generation, restorableTs }, target, isNew === true);
    return ok("It is kept.");
  },
  "POST backup/restoring": async ({ restoring }, { body: { isRestoring } }) => {
    if (typeof isRestoring !== "boolean") return fail(400, "isRestoring: expected true or false");
    await restoring.set(isRestoring);
    return ok("It is kept.");
  },
  "POST backup/origin": async ({ backupLedger }, { body: { origin } }) => {
    if (!isRecord(origin)) return fail(400, "expected the origin of a restore");
    await backupLedger.setOrigin(origin);
    return ok("It is kept.");
  },
};
