/**
 * Gives PD, before its first start, a cluster id, and ids and timestamps above all that an earlier
 * cluster had given out: stores and clients of the old cluster never see an id or timestamp twice.
 */
import { ToolError } from "../../base/index.js";
import { type EngineOptions, openEngine } from "../../engine/index.js";
import { withPdDirectory } from "../../pd/index.js";
import {
  type Kv,
  type KvChange,
  loadClusterId,
  saveAllocId,
  saveClusterId,
  saveTimestamp,
} from "../../pd/storage/index.js";

/** An earlier cluster, and up to where it may have given out ids and timestamps. */
export interface Predecessor {
  readonly clusterId: bigint;
  readonly lastId: number;
  readonly untilMs: number;
}

/** Returns the records that the new PD gets besides its ids and timestamps. */
export type MoreRecords = (kv: Kv) => readonly KvChange[];

export interface PdPlace {
  readonly dataDir: string;
  /** As engine.library. */
  readonly library: string;
  /** As engine.binding. */
  readonly binding?: EngineOptions["binding"];
}

/** Throws ToolError if PD has already run in this directory. */
export async function prepareNewPd(
  { binding = "auto", dataDir, library }: PdPlace,
  predecessor: Predecessor,
  moreRecords?: MoreRecords,
): Promise<void> {
  const open: typeof openEngine = (options) => openEngine({ ...options, library });
  await withPdDirectory({ dataDir, binding }, open, async (kv) => {
    const known = loadClusterId(kv);
    if (known !== undefined) {
      throw new ToolError(`${dataDir} belongs to the cluster ${known}; specify an empty directory`);
    }
    await writeNewPd(kv, predecessor, moreRecords);
  });
}

/** Writes the data of the new PD into an empty `kv`. */
export async function writeNewPd(
  kv: Kv,
  { clusterId, lastId, untilMs }: Predecessor,
  moreRecords?: MoreRecords,
): Promise<void> {
  await saveAllocId(kv, clusterId, lastId);
  await saveTimestamp(kv, clusterId, untilMs);
  if (moreRecords !== undefined) await kv.save(moreRecords(kv));
  // Written last: a directory that has it counts as complete.
  await saveClusterId(kv, clusterId);
}
