/** Reads a target as `backup status` and `restore` do. */

import { ToolError, utf8Decode } from "../../../src/base/index.js";
import { type BackupLocation, textIn } from "../../../src/engine/external_storage/index.js";
import {
  continuousAt,
  type Overview,
  overviewOf,
  type RestorePoint,
  restorePoint,
} from "../../../src/tools/backup/index.js";
import { eachLogged } from "../../../src/tools/backup/restore/point.js";
import { apply, type Pairs } from "./store.js";

export interface Restored {
  readonly point: RestorePoint;
  readonly ts: bigint;
  readonly pairs: Pairs;
}

export const refusal = (error: unknown): Promise<ToolError> =>
  error instanceof ToolError ? Promise.resolve(error) : Promise.reject(error);

export function statusOf(place: BackupLocation): Promise<Overview | ToolError> {
  return continuousAt(place)
    .then((generations) => overviewOf(generations, false))
    .catch(refusal);
}

export async function read(point: RestorePoint): Promise<Restored> {
  const pairs = new Map<string, string>();
  for (const { name } of point.manifest.files)
    for (const [key, value] of JSON.parse((await textIn(point.base, name)) ?? "")) pairs.set(key, value);
  await eachLogged(point, ({ changes }) => {
    for (const { key, value } of changes) apply(pairs, utf8Decode(key), value && utf8Decode(value));
  });
  return { point, pairs, ts: BigInt(point.manifest.timestamp) };
}

export function restoredFrom(place: BackupLocation, at?: bigint, generation?: number): Promise<Restored | ToolError> {
  return restorePoint(place, at, generation).then(read).catch(refusal);
}
