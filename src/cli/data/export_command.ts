/** What `rutile ctl export` does with its flags: which kind of keys it reads, and through what. */
import { type KeyRange, ToolError } from "../../base/index.js";
import type { RawClientConfig } from "../../client/index.js";
import { SAVE_MS } from "../../engine/external_storage/index.js";
import type { PdClient } from "../../pd_client/index.js";
import type { FormatName, ProgressLine } from "../../tools/import_export/index.js";
import {
  ClusterKinds,
  checkTransactional,
  confinedReader,
  type Exported,
  type ExportPlan,
  exportPairs,
  patiently,
  type RangeBounds,
  RangeSet,
  type Reader,
  RegionShare,
  rawReader,
  snapshotAt,
  txnReader,
  withRawClient,
  withRawOnlyReader,
  withTtlReader,
  withTxnClient,
} from "../../tools/import_export/index.js";
import type { CtlContext } from "../ctl/context.js";

export interface ExportOrder {
  readonly path: string;
  readonly format: FormatName;
  /** The bounds of each prefix. */
  readonly selected: readonly RangeBounds[];
  /** True with --txn, false with --no-txn, undefined without either. */
  readonly txn: boolean | undefined;
  readonly at: bigint | undefined;
  /** False with --no-ttl. */
  readonly ttl: boolean;
  /** Returns the text that distinguishes this export from others on the same file. */
  readonly identity: (isTxn: boolean) => Promise<string>;
  readonly progress: ProgressLine;
}

/** Throws if an export of one kind of keys would skip a whole prefix, because that has only the other kind. */
async function checkEachPrefix(kinds: ClusterKinds, selected: readonly RangeBounds[], isTxn: boolean): Promise<void> {
  for (const bounds of selected) {
    const keys = new RangeSet([bounds]);
    const [hasTxn, hasRaw] = [
      await keys.some((range) => kinds.hasTransactional(range)),
      await keys.some((range) => kinds.hasRaw(range)),
    ];
    if (hasTxn === hasRaw || hasTxn === isTxn) continue;
    const [own, other] = hasTxn ? ["transactional", "raw"] : ["raw", "transactional"];
    const fix = "run one export with --txn, and another with --no-txn";
    throw new ToolError(`one --prefix has only ${own} keys, and another has ${other} keys; ${fix}`);
  }
}

/** Without a flag, an export takes transactional keys if its range has no others, or only strays. */
async function chooseTxn(context: CtlContext, kinds: ClusterKinds, { selected, txn }: ExportOrder): Promise<boolean> {
  if (txn !== undefined) return txn;
  const keys = new RangeSet(selected);
  if (context.options.cf !== "" || !(await keys.some((range) => kinds.hasTransactional(range)))) return false;
  if (!(await keys.some((range) => kinds.hasRaw(range)))) {
    context.note("there are only transactional keys, so they are exported, as with --txn");
    return true;
  }
  const isTxn = await kinds.isTransactional(Infinity);
  if (selected.length > 1) await checkEachPrefix(kinds, selected, isTxn);
  context.note(
    isTxn
      ? "this export contains the transactional keys; there are also a few " +
          "raw keys, which need an export with --no-txn"
      : "this export contains the raw keys; there are also transactional keys, which need an export with --txn",
  );
  return isTxn;
}

/** Returns a function that gives the share of the range's Regions before a key. */
async function shares(
  config: RawClientConfig,
  pd: PdClient,
  { mode: stores }: ClusterKinds,
  { end, start }: KeyRange,
  isTxn: boolean,
): Promise<(key: Uint8Array) => number> {
  const { keyModeOf } = await import("../../client/internal.js");
  const { apiVersion = "auto", keyspace = "" } = config;
  const version = apiVersion === "auto" ? stores : apiVersion;
  const id = version === "V2" ? (await patiently(() => pd.loadKeyspace(keyspace))).id : 0;
  const mode = keyModeOf(version, isTxn ? "txn" : "raw", id);
  const range = mode.range(start, end);
  const found = await RegionShare.of(pd, mode.toPd(range.start), mode.toPd(range.end));
  return (key) => found.before(mode.toPd(mode.toWire(key)));
}

export async function exportFromCluster(context: CtlContext, pd: PdClient, order: ExportOrder): Promise<Exported> {
  const { at, format, path, progress, ttl } = order;
  const keys = new RangeSet(order.selected);
  const config = await context.patientOptions();
  const kinds = await ClusterKinds.of(config, undefined, "certain");
  const isTxn = await chooseTxn(context, kinds, order);
  const plan: Omit<ExportPlan, "open"> = {
    path,
    format,
    isTxn,
    range: keys.hull,
    identity: await order.identity(isTxn),
    shareBefore: progress.isShown ? await shares(config, pd, kinds, keys.hull, isTxn) : () => undefined,
    saveMs: SAVE_MS,
    progress,
    onResume: (pairs) => context.note(`resuming after ${pairs} pairs`),
    onEmptyKey: () => context.note("skipped the pair with the empty key, which cannot be imported"),
  };
  if (isTxn) {
    checkTransactional(kinds.mode, "omit --txn");
    const done = await withTxnClient(config, (client) =>
      exportPairs({
        ...plan,
        open: async (saved) => confinedReader(txnReader(await snapshotAt(client, at ?? saved), ttl), keys),
      }),
    );
    progress.end();
    if (done.totals.pairs === 0 && (await keys.some((range) => kinds.seemsToHaveRaw(range)))) {
      context.note("there are only raw keys, which need an export without --txn");
    }
    return done;
  }
  const from = (reader: Reader): Promise<Exported> =>
    exportPairs({ ...plan, open: async () => confinedReader(reader, keys) });
  if (ttl && kinds.mode !== "V1") return withTtlReader(config, from);
  return withRawClient(config, (client) =>
    kinds.showsVersions ? withRawOnlyReader(config, client, from) : from(rawReader(client)),
  );
}
