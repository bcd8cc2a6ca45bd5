/** `rutile ctl undo`: its flags and its report. */

import { type Command, InvalidArgumentError } from "commander";
import { HIGHEST_LIMITS } from "../../node/restore/internal.js";
import { restorePoint, type Undone, undo } from "../../tools/backup/index.js";
import { pointInTimeText, RangeSet, timeOf } from "../../tools/import_export/index.js";
import { POINT_IN_TIME_HELP, type PointInTime, parsePointInTime } from "../ctl/arguments.js";
import type { CtlContext } from "../ctl/context.js";
import { table } from "../ctl/output.js";
import { timestampIn } from "../ctl/point_in_time.js";
import { addCollectionFlags, type CollectionFlags, collectionKeys, NO_EQUAL_RECORD } from "../work/record_ranges.js";
import {
  addRangeFlags,
  GENERATION_FLAG,
  inSession,
  KEY_FLAG,
  type KeyFlags,
  keysOfFlags,
  noteBeside,
  placeOfFlags,
  type RangeFlags,
} from "./shared.js";

const HELP = `
Without --yes, the command only reports what it would change. It writes ordinary transactions while the cluster
is online, so watches see the changes. The cluster keeps old versions for gc.life-time; use --from to go further back.
An interrupted undo resumes when the same command runs again within an hour.
Locks are not changed. Jobs that were waiting or active at that time are requeued.

Examples:
  rutile ctl undo --prefix '["user"]' --at 5m
  rutile ctl undo --collection ticket --equal acme --at 1h --yes
  rutile ctl undo --prefix '["user"]' --prefix '["order"]' --at 3h --from s3://backups/shop --yes`;

const NO_WAY_BACK = "this undo can be reverted only from a backup that contains the keys as they are now";

interface UndoFlags extends KeyFlags, RangeFlags, CollectionFlags {
  readonly at?: PointInTime;
  readonly from?: string;
  readonly generation?: number;
  readonly txn: boolean;
  readonly yes?: boolean;
}

export function addUndoCommand(ctl: Command, context: CtlContext): void {
  const command = ctl
    .command("undo")
    .description("reverts a range of keys to a point in time")
    .option("--at <time>", POINT_IN_TIME_HELP, parsePointInTime);
  addCollectionFlags(addRangeFlags(command))
    .option("--from <backup>", "read from the backup in this directory or s3://…; without --at, its latest state")
    .option(...GENERATION_FLAG)
    .option(...KEY_FLAG)
    .option("--no-txn", "revert raw keys instead of transactional keys; requires --from")
    .option("--yes", "write the changes")
    .addHelpText("after", HELP)
    .action((flags: UndoFlags) => context.guard(() => run(context, flags)));
}

async function keysOfCollection(context: CtlContext, flags: UndoFlags): Promise<RangeSet | undefined> {
  const keys = await collectionKeys(context, flags);
  if (keys === undefined) return undefined;
  const { definition, range, stored } = keys;
  if (stored === undefined) context.note(`there is no collection ${JSON.stringify(flags.collection)} now`);
  return new RangeSet([definition, range]);
}

async function run(context: CtlContext, flags: UndoFlags): Promise<void> {
  const { at, from, generation, txn, yes = false } = flags;
  if (from === undefined && at === undefined)
    throw new InvalidArgumentError("specify the point in time with --at, such as --at 5m");
  if (from === undefined && !txn)
    throw new InvalidArgumentError("raw keys have no old versions; specify a backup with --from");
  if (from === undefined && generation !== undefined)
    throw new InvalidArgumentError("--generation applies to a backup; specify one with --from");
  const ranges = keysOfFlags(flags) ?? new RangeSet([{}]);
  const place = from === undefined ? undefined : placeOfFlags(from, flags);
  await context.endpoints(HIGHEST_LIMITS);
  const keys = (await keysOfCollection(context, flags)) ?? ranges;
  await inSession(context, async (session) => {
    const note = noteBeside(context, session);
    const undone = await undo(
      {
        ...{
          keys,
          keyspace: context.options.keyspace,
          isTxn: txn,
          at: at && (await timestampIn(context, session.pd, at)),
          isConfirmed: yes,
          note,
        },
        from: place && ((time) => restorePoint(place, time, generation)),
        collection: flags.collection === undefined ? undefined : { name: flags.collection, equal: flags.equal ?? [] },
        spelling: `${at?.text} ${place?.pathOf()} ${generation ?? ""}`.trimEnd(),
        onBegin: (time, before) => {
          const wayBack = before === undefined ? NO_WAY_BACK : `--at ${before} undoes this undo`;
          note(`goes back to ${pointInTimeText(time)}; ${wayBack}`);
        },
      },
      session,
    );
    session.progress.end();
    if (flags.equal?.length && !undone.hasRecords)
      context.note(`--equal selects no record, either now or at that time; ${NO_EQUAL_RECORD}`);
    report(context, undone, yes);
  });
}

function report(
  context: CtlContext,
  { at, before, counts, examples, isReversible, jobs }: Undone,
  isDone: boolean,
): void {
  const rows = examples.map(({ action, key }) => ({ action, key: context.showKey(key) }));
  const total = counts.restore + counts.change + counts.delete;
  const numbers = `${counts.restore} to restore, ${counts.change} to change, ${counts.delete} to delete`;
  const lines = [
    ...(rows.length === 0 ? [] : [table(rows), total > rows.length ? `and ${total - rows.length} more\n` : ""]),
    `Keys that differ${isDone ? "ed" : ""} from ${pointInTimeText(at)}: ${numbers}.`,
  ];
  if (jobs.past + jobs.present > 0)
    lines.push(`Jobs: the ${jobs.past} from that time are requeued, replacing ${jobs.present}.`);
  if (!isDone && !isReversible)
    lines.push("Raw keys have no old versions. To be able to undo this undo, run rutile ctl backup first.");
  const wayBack = isReversible
    ? `The same command with --at ${before} undoes it.`
    : `To undo it, use --from with a backup that contains the keys as of ${pointInTimeText(before)}.`;
  lines.push(isDone ? `Done. ${wayBack}` : `Nothing was written. To apply the changes, pass --at ${at} --yes.`);
  const times = {
    at: `${at}`,
    time: timeOf(at),
    undone_by_at: isDone && isReversible ? `${before}` : undefined,
  };
  context.printOne(lines.join("\n"), {
    written: isDone,
    ...times,
    ...counts,
    jobs,
    examples: rows,
  });
}
