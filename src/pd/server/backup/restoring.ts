/**
 * The restores into the cluster: which histories they have replaced, and whether the last one is unfinished. Meanwhile
 * PD locates keys only for members and the tools of backups, and the stores serve no others. So no client of any kind
 * works on a part of the data. Stores get the times as marks (../marks).
 */
import { rethrowAssertion } from "../../../base/index.js";
import { pdpb } from "../../../format/pb/index.js";
import {
  isUnfinished,
  laterRestore,
  lineageAfter,
  OWN_CALLER,
  type RestoreTimes,
} from "../../../format/region/index.js";
import { type Kv, lineageChange, loadLineage, loadRestoreTimes, restoreTimesChanges } from "../../storage/index.js";
import { errorHeader } from "../grpc/header.js";
import type { KvWriter } from "../kv_writer.js";

const REFUSAL =
  "a restore into this cluster has not finished; wait for it, or repeat it with --force; " +
  "to serve the cluster half restored, run `rutile ctl restore-abandon`";

export class RestoringMark {
  private _times: RestoreTimes;
  private _lineage: readonly bigint[];

  constructor(
    private readonly clusterId: bigint,
    kv: Kv,
    private readonly kvWriter: KvWriter,
  ) {
    this._times = loadRestoreTimes(kv, clusterId);
    this._lineage = loadLineage(kv, clusterId);
  }

  get times(): RestoreTimes {
    return this._times;
  }

  get lineage(): readonly bigint[] {
    return this._lineage;
  }

  /** Begins or ends a restore at the fresh timestamp `ts`. Resolves when that is on disk. */
  set(isRestoring: boolean, ts: bigint): Promise<void> {
    if (isRestoring === isUnfinished(this._times)) return this.kvWriter.settled();
    return this.save({ ...this._times, [isRestoring ? "beganTs" : "endedTs"]: ts });
  }

  /** Takes over what a store remembers, which an old copy of PD's data may lack. */
  adopt(remembered: RestoreTimes): void {
    const { beganTs, endedTs } = this._times;
    if (remembered.beganTs <= beganTs && remembered.endedTs <= endedTs) return;
    // `kvWriter` reports a failed write as fatal, and every answer waits for it.
    this.save(laterRestore(this._times, remembered)).catch(rethrowAssertion);
  }

  /** Records that the cluster replaces the one with the id and lineage `original`. Resolves when that is on disk. */
  replace(original: readonly bigint[], nowMs: number): Promise<void> {
    this._lineage = lineageAfter(this.clusterId, this._lineage, original, nowMs);
    return this.kvWriter.save([lineageChange(this.clusterId, this._lineage)]);
  }

  /** Returns the answer to a request for Regions by their keys; undefined if it may be served. */
  refusalOf(header: pdpb.RequestHeader | null): { header: pdpb.IResponseHeader } | undefined {
    if (!isUnfinished(this._times) || header?.callerComponent === OWN_CALLER) return undefined;
    return { header: errorHeader(this.clusterId, pdpb.ErrorType.UNKNOWN, REFUSAL) };
  }

  private save(times: RestoreTimes): Promise<void> {
    this._times = times;
    return this.kvWriter.save(restoreTimesChanges(this.clusterId, times));
  }
}
