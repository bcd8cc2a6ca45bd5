/** Keeps clients from a cluster that is half restored (pd/server/backup/restoring.ts). Hot path. */
import { halfRestored, isUnfinished, type RegionError } from "../../../format/region/index.js";
import type { RegionRouter, RequestHeader } from "../../raftstore/index.js";

type Router = Pick<RegionRouter, "restore">;

export function isRestoring({ restore }: Router): boolean {
  return restore !== undefined && isUnfinished(restore);
}

/** Returns the refusal of a read that took its timestamp during a restore, and would see what was written by then. */
export function halfRestoredError(
  { restore }: Router,
  { isOfClient, regionId }: RequestHeader,
  ts: bigint,
): RegionError | undefined {
  if (restore === undefined || ts >= restore.endedTs || ts < restore.beganTs || !isOfClient) return undefined;
  return halfRestored(regionId, ts, restore.beganTs);
}
