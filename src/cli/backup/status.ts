/** `rutile ctl backup status` and `verify`: what a backup can restore, and whether its files are sound. */
import { type Command, InvalidArgumentError } from "commander";
import { parseDuration, ToolError } from "../../base/index.js";
import { tsPhysical } from "../../format/codec/index.js";
import { continuousAt, overviewOf, readManifest, verifiedBackup } from "../../tools/backup/index.js";
import { mustPd, timeOf } from "../../tools/import_export/index.js";
import type { CtlContext } from "../ctl/context.js";
import { KEY_FLAG, type KeyFlags, placeOfFlags, reportFiles } from "./shared.js";

/** The clocks of two hosts may differ by so much, beside the age that is allowed. */
const SKEW_MS = 60_000;

const PLACE_HELP = "directory of the backup, or s3://…";

interface LookFlags extends KeyFlags {
  readonly maxAge?: number;
}

function ageOf(text: string): number {
  const ms = /^\d+$/.test(text.trim()) ? undefined : parseDuration(text.trim());
  if (ms !== undefined && ms > 0) return ms;
  throw new InvalidArgumentError("Expected an age with its unit, such as 5m.");
}

export function addStatusCommands(backup: Command, context: CtlContext): void {
  backup
    .command("status")
    .description("shows the points in time that a backup can restore, or checks the running continuous backup")
    .argument("[dir]", `${PLACE_HELP}; without it, asks the cluster, and exits 1 if its backup has stopped or lags`)
    .option(...KEY_FLAG)
    .option(
      "--max-age <age>",
      "exit 1 unless the newest restorable point in time is at most this old, such as 5m",
      ageOf,
    )
    .action((given: string | undefined, flags: LookFlags) =>
      context.guard(() => (given === undefined ? askCluster(context, flags) : look(context, given, flags, false))),
    );
  backup
    .command("verify")
    .description("checks the files of a backup")
    .argument("<dir>", PLACE_HELP)
    .option(...KEY_FLAG)
    .action((given: string, flags: KeyFlags) => context.guard(() => look(context, given, flags, true)));
}

/** `ctl status` must not fail for a backup: rolling restarts wait for it, and a restart may repair the backup. */
async function askCluster(context: CtlContext, { maxAge }: LookFlags): Promise<void> {
  const { fault, lagMs, restorableTs } = mustPd(await context.usePd((pd) => pd.getBackupStatus()));
  if (restorableTs !== undefined)
    context.print([{ to: timeOf(restorableTs), to_timestamp: `${restorableTs}`, lag_ms: Math.round(lagMs) }]);
  if (fault !== undefined) throw new ToolError(`the continuous backup is not up to date: ${fault}`);
  if (restorableTs === undefined) throw new ToolError("the continuous backup has no complete base yet");
  if (maxAge !== undefined) checkAge(restorableTs, maxAge);
}

function spanRow(firstTs: bigint, lastTs: bigint) {
  return {
    from: timeOf(firstTs),
    to: timeOf(lastTs),
    from_timestamp: `${firstTs}`,
    to_timestamp: `${lastTs}`,
  };
}

/** A point in time in the future shows a wrong clock, behind which a dead backup would look fresh. */
function checkAge(newestTs: bigint, maxAgeMs: number): void {
  const ageMs = Date.now() - Number(tsPhysical(newestTs));
  const what = `the newest point in time, ${timeOf(newestTs)},`;
  if (ageMs > maxAgeMs)
    throw new ToolError(
      `${what} is ${Math.ceil(ageMs / 1000)} s old; see the warnings in the store's log for the reason`,
    );
  if (-ageMs > maxAgeMs + SKEW_MS)
    throw new ToolError(`${what} is in the future, so its age is unknown; check the clocks of this host and of PD`);
}

async function look(
  context: CtlContext,
  given: string,
  { maxAge, ...flags }: LookFlags,
  readsAll: boolean,
): Promise<void> {
  const place = placeOfFlags(given, flags);
  const generations = await continuousAt(place);
  if (generations.length === 0) {
    if (readsAll) return reportFiles(context, await verifiedBackup(place));
    const ts = BigInt((await readManifest(place)).timestamp);
    context.print([{ ...spanRow(ts, ts), bases: 1 }]);
    return maxAge === undefined ? undefined : checkAge(ts, maxAge);
  }
  const { forks, newest, problems, spans } = await overviewOf(generations, readsAll);
  context.print(
    spans.map(({ bases, firstTs, generation, isBranch, lastTs }) => ({
      ...spanRow(firstTs, lastTs),
      ...{ bases, generation, branch: isBranch },
    })),
  );
  for (const text of forks) context.note(text);
  for (const { end, lastTs } of spans)
    if (end !== undefined) context.note(`the restorable period ends at ${timeOf(lastTs)}: ${end}`);
  // A health check is about the newest point in time. A loss that a new base has fixed lasts for the whole retention.
  const isFixed = maxAge !== undefined && newest !== undefined && !problems.includes(newest.end ?? "");
  if (isFixed) for (const text of problems) context.note(text);
  else if (problems.length > 0) throw new ToolError(problems.join("; "));
  if (newest === undefined) throw new ToolError(`${place.pathOf()} has no complete base yet`);
  if (maxAge !== undefined) checkAge(newest.lastTs, maxAge);
}
