/**
 * The cluster that this PD belongs to. Invariant: once it is known, this PD neither bootstraps nor serves
 * another one, whatever etcd holds.
 */
import { errorMessage, type Logger, rethrowAssertion, TikvError } from "../../../base/index.js";
import { readClusterNote, writeClusterNote } from "./cluster_note.js";
import { type EtcdOptions, placeOf } from "./etcd_link.js";

/** Returns the error of an etcd that holds cluster `found` (0n: none) in place of `expected`. */
export function clusterLost(etcd: EtcdOptions, expected: bigint, found: bigint): TikvError {
  const holds = found === 0n ? "has lost the data of" : `holds cluster ${found}, not`;
  const target = found === 0n ? "" : " to an unused etcd.prefix";
  const text =
    `etcd at ${placeOf(etcd)} ${holds} cluster ${expected}; keep the stores running and bring back ` +
    "etcd's data, or rebuild it from the stores with `rutile ctl pd recover --data-dir DIR STORES` and then " +
    `\`rutile pd --move-to-etcd\`${target} (a separate new cluster needs another etcd.prefix)`;
  return new TikvError("RUTILE:Pd:Etcd", text);
}

export class KnownCluster {
  private _id: bigint;

  /** With `dataDir` "", the cluster is known only for as long as the process runs. */
  constructor(
    private readonly dataDir: string,
    private readonly prefix: string,
    private readonly logger: Logger,
  ) {
    const note = readClusterNote(dataDir);
    this._id = note?.prefix === prefix ? note.clusterId : 0n;
  }

  /** 0n while this PD has seen no cluster. */
  get id(): bigint {
    return this._id;
  }

  /** Takes the first cluster that etcd shows as this PD's own. */
  learn(clusterId: bigint): void {
    if (this._id !== 0n || clusterId === 0n) return;
    this._id = clusterId;
    if (this.dataDir === "") return;
    try {
      writeClusterNote(this.dataDir, { clusterId, prefix: this.prefix });
    } catch (error) {
      rethrowAssertion(error);
      this.logger.warn("pd cannot record its cluster in its data directory", {
        err: errorMessage(error),
      });
    }
  }
}
