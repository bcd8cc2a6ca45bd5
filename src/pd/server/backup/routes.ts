/** PD's HTTP API for the writer of a continuous backup, and for restores. Rutile only. */
import { PD_FIELDS } from "../../../base/config/index.js";
import { type JsonObject, U64_MAX } from "../../../base/index.js";
import { LINEAGE_MAX } from "../../../format/region/index.js";
import { KEPT_KEYS, type KeptSettings } from "../../storage/index.js";
import { fail, ok, type Routes } from "../http/route.js";

const TEXT_LENGTH_MAX = 64;
const RECORD_LENGTH_MAX = 4096;
const NO_BACKUP = "no continuous backup runs; set backup.continuous on every PD";

const isShortText = (given: unknown): given is string => typeof given === "string" && given.length <= TEXT_LENGTH_MAX;

const isTs = (given: unknown): given is string => typeof given === "string" && /^\d{1,20}$/.test(given);

const isTsOrNone = (given: unknown): given is string | undefined => given === undefined || isTs(given);

/** A text of the writer's, which PD only keeps. */
const isRecord = (given: unknown): given is string => typeof given === "string" && given.length <= RECORD_LENGTH_MAX;

/** Keys of later versions are ignored. */
function isKept(given: JsonObject): given is JsonObject & Partial<KeptSettings> {
  return KEPT_KEYS.every((key) => {
    const value = given[key];
    if (value === undefined) return true;
    if (key === "gc.enable") return typeof value === "boolean";
    return typeof value === "number" && PD_FIELDS[key].parse(`${value}ms`).ok;
  });
}

export const BACKUP_ROUTES: Routes = {
  "GET backup/ledger": async ({ backupLedger }) => {
    const view = await backupLedger.view();
    return view === undefined ? fail(404, NO_BACKUP) : ok(view);
  },
  "POST backup/claim": async ({ backupLedger }, { body }) => {
    const { id, number, restorableTs, target, toTs } = body;
    const isNumber = typeof number === "number" && Number.isSafeInteger(number) && number > 0;
    if (!isNumber || !isTs(toTs) || !isTsOrNone(restorableTs) || !isShortText(id) || !isShortText(target))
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
  "POST backup/restoring": async ({ messenger, monotonicMs, restoring, tso }, { body: { isRestoring } }) => {
    if (typeof isRestoring !== "boolean") return fail(400, "isRestoring: expected true or false");
    const ts = await tso.next();
    if (ts === undefined) return fail(503, "PD has no timestamp now; try again");
    await restoring.set(isRestoring, ts);
    // A store that misses the end learns of it by its next report. One that misses the beginning would serve.
    const [unaware] = restoring.times.beganTs === 0n ? [] : await messenger.tellAll(monotonicMs());
    if (!isRestoring || unaware === undefined) return ok("It is kept.");
    return fail(503, `the store at ${unaware} does not answer PD, and may still serve clients`);
  },
  "GET backup/lineage": ({ restoring }) => ok({ lineage: restoring.lineage.map(String) }),
  "POST backup/lineage": async ({ nowMs, restoring }, { body: { original } }) => {
    const isId = (given: unknown): given is string => isTs(given) && BigInt(given) <= U64_MAX;
    const isList = Array.isArray(original) && original.length > 0 && original.every(isId);
    if (!isList || original.length > LINEAGE_MAX + 1)
      return fail(400, "original: expected the id and lineage of a backup's cluster");
    await restoring.replace(original.map(BigInt), nowMs());
    return ok("It is kept.");
  },
  "POST backup/kept": async ({ backupLedger }, { body }) => {
    if (!isKept(body)) return fail(400, "expected the kept settings of a backup, with durations in milliseconds");
    await backupLedger.restoreKept(body);
    return ok("It is kept.");
  },
  "POST backup/origin": async ({ backupLedger }, { body: { origin } }) => {
    if (!isRecord(origin)) return fail(400, "expected the origin of a restore");
    await backupLedger.setOrigin(origin);
    return ok("It is kept.");
  },
};
