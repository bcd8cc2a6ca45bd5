/** `rutile ctl import`: what it asks the cluster before it reads the file, and how it runs. */

import { stat } from "node:fs/promises";
import type { Command } from "commander";
import { formatSize, TikvError } from "../../base/index.js";
import type { ClientConfig } from "../../client/internal.js";
import { SAVE_MS } from "../../engine/external_storage/index.js";
import type { PdClient } from "../../pd_client/index.js";
import {
  type ImportPlan,
  importPairs,
  ProgressLine,
  patiently,
  RepeatedKeys,
  reportProblems,
  shownTotals,
  type Totals,
  totalsText,
  withClient,
} from "../../tools/import_export/index.js";
import type { CtlContext } from "../ctl/context.js";
import { usesTxn } from "../ctl/kind.js";
import { addImportFlags, checkedFlags, type ImportFlags } from "./import_flags.js";
import { RecordImport } from "./import_records.js";
import { ImportSide, withoutTtl } from "./import_side.js";
import { askLimits, checkPair, DEFAULT_SIZES, type ImportLimits } from "./store_limits.js";

/** An import goes on without the stores' sizes: the stores then refuse a pair themselves. */
const SIZES_WAIT_MS = 2000;

const UNNAMED_NOTE =
  "pairs without a key_kind are imported as transactional keys, which open() uses; for raw keys, pass --no-txn";

/** Adds the command to `ctl`. */
export function addImportCommand(ctl: Command, context: CtlContext): void {
  const command = ctl
    .command("import")
    .description("writes the pairs of a file into the cluster")
    .argument("<file>", "a file written by ctl export, or a table of your own; - for standard input");
  addImportFlags(command).action((path: string, flags: ImportFlags) =>
    context.guard(() => runImport(context, path, checkedFlags(context, flags))),
  );
}

function preparing(
  flags: ImportFlags,
  side: ImportSide,
  limits: ImportLimits,
  repeats: RepeatedKeys,
  records: RecordImport | undefined,
): ImportPlan["prepare"] {
  return async (found) => {
    const pairs = await side.withKinds(flags.ttl === false ? withoutTtl(found) : found);
    await records?.checkNumbers(() => side.firstChange(pairs));
    return pairs.map((pair) => {
      checkPair(pair, pair.isTxn === true, limits);
      // Only a binary export has no lines. It repeats no key, unless a flag joins its two kinds.
      return pair.line !== undefined || flags.txn !== undefined ? repeats.see(pair) : pair;
    });
  };
}

/** Throws what a write would throw for a wrong --api-version, --keyspace or --cf. */
async function checkTarget(config: ClientConfig, side: ImportSide, path: string): Promise<void> {
  await side.writing(config, path, async () => {});
  if (config.apiVersion === "auto" && config.cf === "") return;
  await withClient(config, async (client) => {
    await client.get("dry run").catch((error: unknown) => {
      // The right to read is not needed for an import.
      if (!(error instanceof TikvError) || error.code.startsWith("KV:Storage:")) throw error;
    });
  });
}

/** A dry run needs no cluster: it says what it could not find out, and assumes the defaults. */
async function dryLimits(context: CtlContext, pd: PdClient, side: ImportSide, path: string): Promise<ImportLimits> {
  const config = await context.patientOptions();
  const { pdEndpoints, timeout } = context.options;
  const limits = (await pd.clusterId()).ok ? await askLimits(pd, config, timeout * 1000) : undefined;
  const { entryBytes, keyBytes } = DEFAULT_SIZES;
  const defaults = `keys of ${formatSize(keyBytes)} and writes of ${formatSize(entryBytes)}`;
  if (limits?.mode === undefined) {
    const assumed = `a cluster with TTLs and the default limits, ${defaults}`;
    context.note(`no cluster answers at ${pdEndpoints.join(", ")}; the dry run assumes ${assumed}`);
  } else {
    await checkTarget(config, side, path);
    if (limits.sizes === undefined) {
      context.note(`no status port of a store answers; the dry run assumes ${defaults}`);
    }
  }
  return { mode: limits?.mode, sizes: limits?.sizes ?? DEFAULT_SIZES };
}

async function runImport(context: CtlContext, path: string, flags: ImportFlags): Promise<void> {
  const { collection, dryRun: isDry = false } = flags;
  if (!isDry) {
    // A mistyped name of a file must not leave a new directory.
    if (path !== "-") await stat(path);
    await context.endpoints({}, { purpose: "import" });
  }
  const records =
    collection === undefined
      ? undefined
      : await RecordImport.open(await (isDry ? context.rawOptions() : context.patientOptions()), collection, flags);
  const progress = new ProgressLine();
  const note = (text: string): void => {
    progress.end();
    context.note(text);
  };
  let hasCluster = true;
  const side = new ImportSide(flags.txn, async () => {
    // A dry run without a cluster assumes an empty one.
    const isTxn = !hasCluster || (await usesTxn(await context.patientOptions(), {}));
    if (isTxn) note(UNNAMED_NOTE);
    return isTxn;
  });
  const repeats = new RepeatedKeys(flags.lastWins === true);
  const preview: ImportPlan["preview"] = (pairs) => records?.preview(pairs) ?? side.preview(pairs, flags.ttl !== false);
  const plan = {
    path,
    format: flags.format,
    columns: { ...flags, ...records?.choice },
    preview,
    isHashed: true,
    saveMs: SAVE_MS,
    progress,
    note,
  };
  const dryRun = async (pd: PdClient): Promise<Totals> => {
    const limits = await dryLimits(context, pd, side, path);
    hasCluster = limits.mode !== undefined;
    const prepare = preparing(flags, side, limits, repeats, records);
    const check = (): Promise<Totals> => importPairs({ ...plan, prepare, identity: undefined, writer: undefined });
    return hasCluster ? side.writing(await context.patientOptions(), path, check) : check();
  };
  const write = async (pd: PdClient): Promise<Totals> => {
    const config = await context.patientOptions();
    const cluster = await patiently(() => pd.clusterId());
    const { apiVersion, cf, keyspace } = config;
    const identity = JSON.stringify([`${cluster}`, apiVersion, keyspace, cf, Object.entries(flags).sort()]);
    const check = preparing(flags, side, await askLimits(pd, config, SIZES_WAIT_MS), repeats, records);
    const totals = await side.writing(config, path, (parts) => {
      const prepare: ImportPlan["prepare"] = async (found) => {
        const pairs = await check(found);
        if (pairs.length > 0) await records?.begin(config, parts.collections.bulk);
        return pairs;
      };
      return importPairs({ ...plan, prepare, identity, ...parts });
    });
    if (side.lockKeys > 0) note(`${side.lockKeys} of the pairs belong to locks and are skipped`);
    reportProblems(side.problems, note);
    return totals;
  };
  const rows = await context.usePd(isDry ? dryRun : write).finally(() => {
    progress.end();
    repeats.close();
  });
  if (repeats.replaced > 0)
    note(`${repeats.replaced} of ${rows.pairs} rows are replaced by a later row with their key`);
  const totals = repeats.without(rows);
  const { seconds } = progress;
  context.printOne(totalsText(totals, seconds), { ...shownTotals(totals), seconds });
}
