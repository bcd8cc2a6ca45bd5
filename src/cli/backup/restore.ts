/** `rutile ctl restore`: its flags, its report, and what it says when it ends half-way. */
import { existsSync, readdirSync } from "node:fs";
import { join, resolve } from "node:path";
import { type Command, InvalidArgumentError } from "commander";
import { errorMessage, TikvError, ToolError } from "../../base/index.js";
import { isClutter, NEW_SUFFIX } from "../../base/os/index.js";
import type { BackupLocation } from "../../engine/external_storage/index.js";
import { composeTs } from "../../format/codec/index.js";
import {
  engineFlags,
  hasMark,
  MARK_FILE,
  type RestoreRequest,
  readMark,
  restoreCommand,
  sourceOf,
  unfinishedText,
} from "../../node/restore/internal.js";
import {
  continuousAt,
  holdsEtcdKeys,
  overviewOf,
  type RestorePoint,
  restore,
  restorePoint,
  type Session,
} from "../../tools/backup/index.js";
import { markRestoring, pointInTimeText, reportProblems, timeOf } from "../../tools/import_export/index.js";
import { POINT_IN_TIME_HELP, type PointInTime, parsePointInTime, timestampAt } from "../ctl/arguments.js";
import type { CtlContext } from "../ctl/context.js";
import { dataDirOf } from "../flags.js";
import {
  addRangeFlags,
  GENERATION_FLAG,
  KEY_FLAG,
  type KeyFlags,
  keysOfFlags,
  noteBeside,
  placeOfFlags,
  type RangeFlags,
  reportFiles,
  withSession,
} from "./shared.js";

const RESTORE_HELP = `
With --data-dir, the command creates a new directory: rutile ctl --data-dir ./data restore /backups/monday
A continuous backup restores any point in time:
  rutile ctl --data-dir ./data restore s3://backups/shop --at 2026-03-01T14:05:00Z

To replace a cluster of servers, run the command twice: first with --pd-data-dir, before PD starts for the first time,
then without that flag, once PD and a store are running.

Example:
  rutile ctl restore /backups/monday --pd-data-dir ./rutile-data/pd
  rutile start &
  rutile ctl restore /backups/monday`;

const SIGNALS = ["SIGINT", "SIGTERM"] as const;

/** What --pd-data-dir, or a restore that was killed before its mark, leaves. The last is the lock on Windows. */
const OWN_NAMES = ["pd", MARK_FILE + NEW_SUFFIX, "RUTILE_LOCK"];

interface RestoreFlags extends KeyFlags, RangeFlags {
  readonly at?: PointInTime;
  readonly generation?: number;
  readonly force?: boolean;
  readonly pdDataDir?: string;
}

export function addRestoreCommand(ctl: Command, context: CtlContext): void {
  const command = ctl
    .command("restore")
    .description("restores a backup into an empty cluster")
    .argument("<dir>", "directory of the backup, or s3://…")
    .option(
      "--at <time>",
      `the point in time to restore from a continuous backup: ${POINT_IN_TIME_HELP} (default: the newest)`,
      parsePointInTime,
    )
    .option(...GENERATION_FLAG)
    .option("--pd-data-dir <dir>", "only prepare the data directory of a PD that has never run", dataDirOf)
    .option("--force", "restore into a non-empty cluster, overwriting the keys that are in the backup")
    .option(...KEY_FLAG);
  addRangeFlags(command)
    .addHelpText("after", RESTORE_HELP)
    .action((given: string, flags: RestoreFlags) => context.guard(() => run(context, given, flags)));
  ctl
    .command("restore-abandon")
    .description("lets a partially restored cluster serve the data that it has")
    .action(() =>
      context.guard(async () => {
        await context.usePd((pd) => markRestoring(pd, false));
        context.printOne("The cluster now serves the data that it has.", { is_restoring: false });
      }),
    );
}

/** One run of the command. */
interface Run {
  readonly context: CtlContext;
  readonly request: RestoreRequest;
  readonly force: boolean;
  /** Takes --at, or else the given point in time, or else the newest. */
  find(otherwise?: bigint): Promise<RestorePoint>;
}

async function run(context: CtlContext, from: string, flags: RestoreFlags): Promise<void> {
  const { force = false, generation, keyFile, pdDataDir } = flags;
  const keys = keysOfFlags(flags);
  const prefixes = flags.prefix?.map(({ word }) => word) ?? [];
  const selection = keys && { keys, prefixes, keyspace: context.options.keyspace };
  const find: Run["find"] = async (otherwise) => {
    const place = placeOfFlags(from, flags);
    if (flags.at?.kind === "age") return pointAtAge(context, place, flags.at, generation);
    return restorePoint(place, flags.at?.ts ?? otherwise, generation);
  };
  const path = context.dataPath();
  if (pdDataDir === undefined) {
    const request = { from, keyFile, selection, flags: fileFlags(context) };
    const job = { context, request, force, find };
    return path === undefined ? intoCluster(job) : intoDirectory(job, path);
  }
  if (path !== undefined) throw new InvalidArgumentError("--data-dir prepares its own PD; omit --pd-data-dir");
  const { manifest } = await find();
  const { preparePdFor } = await import("../../node/restore/index.js");
  const clusterId = await preparePdFor({ dataDir: pdDataDir, ...context.engine() }, manifest);
  context.printOne(`cluster ${clusterId}`, { cluster_id: `${clusterId}` });
}

/**
 * No PD of the backup is at hand. But if the clock of the restored generation was ahead, the present is at least its
 * end. If another generation ends even later, nothing tells which of the clocks is wrong.
 */
async function pointAtAge(
  context: CtlContext,
  place: BackupLocation,
  age: PointInTime,
  generation: number | undefined,
): Promise<RestorePoint> {
  const ownTs = (): bigint => composeTs(BigInt(Date.now()), 0n);
  const askedTs = ownTs();
  const { spans } = await overviewOf(await continuousAt(place), false);
  const newest = spans.toSorted((a, b) => Number(a.lastTs - b.lastTs)).at(-1);
  // The clock is read again, because the backup may have grown during the survey.
  if (newest === undefined || newest.lastTs <= ownTs())
    return restorePoint(place, timestampAt(age, askedTs), generation);
  const ahead = `the newest point in time, ${timeOf(newest.lastTs)}, is ahead of this machine's clock`;
  context.note(`${ahead}; the age is counted back from that point`);
  const point = await restorePoint(place, timestampAt(age, newest.lastTs), generation);
  if (point.source?.generation === newest.generation) return point;
  throw new ToolError(
    `an age is ambiguous here, because ${ahead} and belongs to generation ${newest.generation}, which would not be ` +
      "restored; give --at a date or a timestamp",
  );
}

/** Returns the flags of ctl that name files, for the command that goes on. */
function fileFlags({ options }: CtlContext): string[] {
  const { cacert, cert, certs, engineBinding, engineLibrary = "", key: [key] = [] } = options;
  const files = Object.entries({ certs, cacert, cert, key }).flatMap(([flag, path]) =>
    path === undefined ? [] : [`--${flag}`, resolve(path)],
  );
  // The library may be a name that the system finds.
  const library = existsSync(engineLibrary) ? resolve(engineLibrary) : engineLibrary;
  return [...engineFlags(engineBinding, library), ...files];
}

/** No other client is served until the whole cluster is restored. A range is restored while it serves. */
async function intoCluster(job: Run): Promise<void> {
  const { context, force, request } = job;
  const point = await job.find();
  const flags = ["--pd", context.options.pdEndpoints.join(), ...request.flags];
  const { needs, variables, words } = restoreCommand({ ...request, flags }, point);
  const half = `the ${request.selection === undefined ? "cluster" : "range"} is half restored`;
  let state: string | undefined;
  const begin = async (): Promise<void> => {
    const line = `${variables}rutile ctl ${words} --force`;
    state = `${half}; keep its clients away, and continue${needs} by running \`${line}\``;
  };
  const report = await tellingState(
    context,
    () => state,
    () => write(job, point, force, begin),
  );
  report();
}

async function intoDirectory(job: Run, path: string): Promise<void> {
  const { context, force, request } = job;
  const engine = context.engine();
  const { holdsData } = await import("../../open/internal.js");
  const isOther = (name: string): boolean => !OWN_NAMES.includes(name) && !isClutter(name);
  if (existsSync(path) && !holdsData(path) && !hasMark(path) && readdirSync(path).some(isOther))
    throw new ToolError(`--data-dir: ${path} contains other files; specify a new or empty directory`);
  const former = readMark(path);
  // Among other keys, only the same point in time leaves nothing of the first attempt.
  const isPinned = former?.isDisposable === false && former.source === sourceOf(request.from).source;
  const point = await job.find(isPinned ? BigInt(former.at) : undefined);
  const { checkDataDir, nodeDirs, restoreDirectory, withRestoreLock } = await import("../../node/restore/index.js");
  const { timeout } = context.options;
  const command = restoreCommand(request, point);
  let report = (): void => {};
  let state = (): string | undefined => undefined;
  const restoreLocked = (): Promise<void> => {
    const dirs = nodeDirs({ base: path, pd: join(path, "pd"), store: join(path, "store") });
    const note = (text: string): void => context.note(text);
    const { manifest } = point;
    const plan = { dirs, engine, manifest, command, isAutomatic: false, force, note };
    state = () => {
      const mark = readMark(path);
      return mark && unfinishedText(path, mark);
    };
    return restoreDirectory(plan, async (filling) => {
      await context.endpoints(filling.keys, { purpose: "restore" });
      report = await write(job, point, filling.force, async ({ pd }) => {
        const isEmpty = !filling.force && !request.selection && !(await holdsEtcdKeys(pd));
        filling.begin(isEmpty && context.isAlone);
      }).finally(() => context.close());
    });
  };
  const untilMs = performance.now() + timeout * 1000;
  const onBusy = (): void => {
    if (performance.now() > untilMs)
      throw new ToolError(`another restore is running in ${path}; wait for it, or stop it`);
  };
  checkDataDir(path);
  await tellingState(
    context,
    () => state(),
    () => withRestoreLock(path, onBusy, restoreLocked),
  );
  report();
}

/** Adds to the failure of `work`, and to a signal that ends it, what it leaves behind. */
async function tellingState<T>(
  context: CtlContext,
  state: () => string | undefined,
  work: () => Promise<T>,
): Promise<T> {
  const forget = (): void => {
    for (const signal of SIGNALS) process.off(signal, onSignal);
  };
  const onSignal = (signal: NodeJS.Signals): void => {
    forget();
    const left = state();
    if (left !== undefined) context.note(`interrupted: ${left}`);
    process.kill(process.pid, signal);
  };
  for (const signal of SIGNALS) process.on(signal, onSignal);
  try {
    return await work();
  } catch (cause) {
    const left = state();
    if (left === undefined) throw cause;
    const text = `${errorMessage(cause).replace(/\.$/, "")}; ${left}`;
    throw cause instanceof TikvError ? new TikvError(cause.code, text, { cause }) : new ToolError(text);
  } finally {
    forget();
  }
}

/**
 * Awaits `begin` between the checks and the first key. Returns a function that prints the report. That function
 * also throws if the restore has had problems, because it has ended and must not be called unfinished.
 */
function write(
  { context, request: { selection } }: Run,
  point: RestorePoint,
  force: boolean,
  begin: (session: Session) => Promise<void>,
): Promise<() => void> {
  return withSession(context, async (session) => {
    const note = noteBeside(context, session);
    const beforeWrite = () => begin(session);
    const { changes, files, problems } = await restore(point, session, {
      force,
      note,
      selection,
      hasClients: !context.isAlone,
      beforeWrite,
    });
    return () => {
      reportFiles(context, { ...point.manifest, files });
      for (const text of point.notes) note(text);
      const time = pointInTimeText(BigInt(point.manifest.timestamp));
      if (point.log !== undefined) context.printBelow(`Restored to ${time}. Changes after this base: ${changes}.`);
      reportProblems(problems, note);
    };
  });
}
