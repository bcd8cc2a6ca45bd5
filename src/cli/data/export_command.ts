/** What `rutile ctl export` does with its flags: which kind of keys it reads, and through what. */

import type { KeyRange } from "../../base/index.js";
import type { ClientConfig } from "../../client/internal.js";
import { SAVE_MS } from "../../engine/external_storage/index.js";
import type { PdClient } from "../../pd_client/index.js";
import type { FormatName, ProgressLine } from "../../tools/import_export/index.js";
import {
  type ClusterKinds,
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
  withClient,
  withRawOnlyReader,
  withTtlReader,
} from "../../tools/import_export/index.js";
import type { CtlContext } from "../ctl/context.js";
import { usesTxn } from "../ctl/kind.js";

export type ExportedKinds = "raw" | "txn" | "both";

export interface ExportOrder {
  readonly path: string;
  readonly format: FormatName;
  /** The bounds of each prefix. */
  readonly selected: readonly RangeBounds[];
  readonly kinds: ClusterKinds;
  readonly exported: ExportedKinds;
  readonly at: bigint | undefined;
  /** False with --no-ttl. */
  readonly ttl: boolean;
  /** The text that distinguishes this export from others on the same file. */
  readonly identity: string;
  readonly progress: ProgressLine;
}

/** Without a flag, an export takes every kind of keys that the cluster may have. */
export async function exportedKinds(
  config: ClientConfig,
  { mode }: ClusterKinds,
  txn: boolean | undefined,
): Promise<ExportedKinds> {
  if (txn !== undefined) return txn ? "txn" : "raw";
  return (mode === "V2" ? !config.cf : await usesTxn(config, {}, mode)) ? "both" : "raw";
}

/** Returns a function that gives the share of the range's Regions before a key. */
async function shares(
  config: ClientConfig,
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
  const { at, exported, format, identity, kinds, path, progress, ttl } = order;
  const keys = new RangeSet(order.selected);
  const config = await context.patientOptions();
  const isTxn = exported !== "raw";
  const plan: Omit<ExportPlan, "open"> = {
    path,
    format,
    isTxn,
    range: keys.hull,
    identity,
    shareBefore: progress.isShown ? await shares(config, pd, kinds, keys.hull, isTxn) : () => undefined,
    isHashed: true,
    saveMs: SAVE_MS,
    progress,
    onResume: (pairs) => context.note(`resuming after ${pairs} pairs`),
    onEmptyKey: () => context.note("skipped the pair with the empty key, which cannot be imported"),
  };
  const withRaw = (work: (reader: Reader) => Promise<Exported>): Promise<Exported> => {
    const confined = (reader: Reader): Promise<Exported> => work(confinedReader(reader, keys));
    if (ttl && kinds.mode !== "V1") return withTtlReader(config, confined);
    return withClient(config, async (client) =>
      (await kinds.showsVersions({})) ? withRawOnlyReader(config, client, confined) : confined(rawReader(client)),
    );
  };
  if (!isTxn) return withRaw((reader) => exportPairs({ ...plan, open: async () => reader }));
  checkTransactional(kinds.mode, at === undefined ? "omit --txn" : "omit --at");
  const exportTxn = (rawBefore?: Reader): Promise<Exported> =>
    withClient(config, (client) =>
      exportPairs({
        ...plan,
        rawBefore,
        open: async (saved) => confinedReader(txnReader(await snapshotAt(client, at ?? saved), ttl), keys),
      }),
    );
  return exported === "both" ? withRaw(exportTxn) : exportTxn();
}
