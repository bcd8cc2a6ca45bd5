/** `rutile ctl unsafe`: recovery of Regions whose majority is lost for good, under pd-ctl's names. */
import type { Command } from "commander";
import { errorMessage, ToolError } from "../../base/index.js";
import { poll, retry } from "../../base/timers/index.js";
import type { PdClient } from "../../pd_client/index.js";
import { askPd, checkOwnPd } from "../../tools/import_export/index.js";
import { PATIENCE_MS, patiently } from "../host/calls.js";
import { countFrom, idOf } from "./arguments.js";
import type { CtlContext } from "./context.js";
import type { Row } from "./output.js";

const PATH = "admin/unsafe/remove-failed-stores";
const POLL_MS = 200;
/** Polls after which a dead store has been silent for long enough: half a minute at least. */
const SILENCE_POLLS = 150;
/** Refusals that pass: a dead store still looks alive, or an interrupted command has left a run behind. */
const NOT_YET = /is up and connected|unsafe recovery is running/;

const HELP = `
Without --yes, the command only reports what would be lost. With --yes, the failed stores can never rejoin,
acknowledged writes that only they had are lost, and a transaction may be left half applied.
If a store can still be started, start it instead.`;

interface Stage {
  readonly info: string;
  /** Absent if this PD knows of no recovery. */
  readonly details?: readonly string[];
}

interface Flags {
  readonly autoDetect?: true;
  readonly yes?: true;
  readonly wait: number;
}

function journalOf(pd: PdClient): Promise<readonly Stage[]> {
  return askPd(pd, "GET", `${PATH}/show`) as Promise<readonly Stage[]>;
}

function rowsOf(journal: readonly Stage[]): Row[] {
  return journal.flatMap(({ details = [], info }) =>
    (details.length > 0 ? details : [undefined]).map((detail) => ({ stage: info, detail })),
  );
}

function hasFailed({ info }: Stage): boolean {
  return info.startsWith("Unsafe recovery failed");
}

/** Returns the journal of the recovery that is under way, once that has finished or failed. */
function journalAtEnd(pd: PdClient): Promise<readonly Stage[]> {
  const hasEnded = (journal: readonly Stage[]): boolean => {
    const last = journal.at(-1) as Stage;
    if (last.details === undefined) throw new ToolError("PD has restarted; run the command again");
    return hasFailed(last) || last.info.startsWith("Unsafe recovery Finished");
  };
  return poll({ pauseMs: POLL_MS }, () => patiently(PATIENCE_MS, () => journalOf(pd)), hasEnded);
}

async function recover(context: CtlContext, pd: PdClient, body: object): Promise<Row[]> {
  // TiKV's PD would take a dry run for a real one, and the stores do not speak its protocol of recovery.
  await checkOwnPd(pd, "unsafe recovery", "start the failed stores, or restore a backup");
  await askPd(pd, "POST", PATH, body);
  context.note("Asking the other stores for their replicas; this can take a minute.");
  const journal = await journalAtEnd(pd);
  const last = journal.at(-1) as Stage;
  if (hasFailed(last)) context.fail(new ToolError(last.info));
  return rowsOf(journal);
}

/**
 * Runs a recovery from the loss of `stores` to its end, and returns a line for each range of keys that
 * may lose writes. A dry run changes nothing. It waits until PD takes the stores for failed, which a PD
 * that has just started does after 20 s. Throws ToolError if PD refuses, or the recovery fails.
 */
export async function removeFailedStores(
  pd: PdClient,
  stores: readonly number[],
  { isDryRun }: { readonly isDryRun: boolean },
): Promise<readonly string[]> {
  await retry(
    { pauseMs: POLL_MS, triesMax: SILENCE_POLLS },
    () => askPd(pd, "POST", PATH, { stores, "dry-run": isDryRun }),
    // Neither has begun a recovery. A second one would find nothing left to repair, and report no loss.
    (error) => NOT_YET.test(errorMessage(error)) || errorMessage(error).startsWith("PD: no PD leader"),
  );
  const journal = await journalAtEnd(pd);
  const last = journal.at(-1) as Stage;
  if (hasFailed(last)) throw new ToolError([last.info, ...(last.details ?? [])].join("; "));
  return journal.find(({ info }) => info.endsWith("lost their majority"))?.details ?? [];
}

/** Adds the commands to `ctl`. */
export function addUnsafeCommands(ctl: Command, context: CtlContext): void {
  const idsOf = (text: string): number[] => text.split(",").map((part) => idOf(part.trim()));
  ctl
    .command("unsafe")
    .description("commands of last resort, which may lose data")
    .command("remove-failed-stores")
    .description("recovers Regions whose quorum was on permanently lost stores")
    .argument("[stores]", "store ids, separated by commas", idsOf)
    .option("--auto-detect", "all stores that are disconnected")
    .option("--yes", "confirm, and accept the data loss")
    .option("--wait <seconds>", "timeout of the recovery", countFrom(1), 600)
    .addHelpText("after", HELP)
    .action((stores: number[] | undefined, { autoDetect, wait, yes }: Flags) => {
      const body = { stores, "auto-detect": autoDetect, "dry-run": yes !== true, timeout: wait };
      return context.withPd((pd) => recover(context, pd, body));
    })
    .command("show")
    .description("shows the stages of the current or most recent recovery")
    .action(() => context.withPd(async (pd) => rowsOf(await journalOf(pd))));
}
