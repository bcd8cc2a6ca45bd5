/**
 * The one thing that a PD with its data in etcd keeps in its own directory: which cluster that is. With
 * it, a PD that starts over an emptied etcd can tell a loss from a first start.
 */

import { readFileSync } from "node:fs";
import { join } from "node:path";
import { replaceFileSync } from "../../../base/os/index.js";

/** PERSISTED: one line with the id of the cluster, a space, and `etcd.prefix`. */
const NOTE_FILE = "CLUSTER_IN_ETCD";

export interface ClusterNote {
  readonly clusterId: bigint;
  readonly prefix: string;
}

/** Returns undefined if the directory has no note that can be read; "" stands for no directory. */
export function readClusterNote(dataDir: string): ClusterNote | undefined {
  if (dataDir === "") return undefined;
  try {
    const [, id, prefix = ""] = /^(\d+) (.*)\n$/s.exec(readFileSync(join(dataDir, NOTE_FILE), "utf8")) ?? [];
    return id === undefined ? undefined : { clusterId: BigInt(id), prefix };
  } catch {
    return undefined;
  }
}

/** Replaces the note as a whole. Throws the error of the file system. */
export function writeClusterNote(dataDir: string, { clusterId, prefix }: ClusterNote): void {
  replaceFileSync(join(dataDir, NOTE_FILE), `${clusterId} ${prefix}\n`, { isShared: true });
}
