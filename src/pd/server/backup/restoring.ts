/**
 * Whether a restore into the cluster has begun and not finished. Meanwhile PD locates keys only for members and
 * the tools of backups, so that no client of any kind begins to work on a part of the data.
 */
import { utf8 } from "../../../base/index.js";
import { pdpb } from "../../../format/pb/index.js";
import { OWN_CALLER } from "../../../format/region/index.js";
import { type Kv, keyPath } from "../../storage/index.js";
import { errorHeader } from "../grpc/header.js";
import type { KvWriter } from "../kv_writer.js";

const REFUSAL =
  "a restore into this cluster has not finished; wait for it, or repeat it with --force; " +
  "to serve the cluster half restored, run `rutile ctl restore-abandon`";

export class RestoringMark {
  private isSet: boolean;

  constructor(
    private readonly clusterId: bigint,
    kv: Kv,
    private readonly kvWriter: KvWriter,
  ) {
    this.isSet = kv.load(keyPath.restoring(clusterId)) !== undefined;
  }

  /** Resolves when that is on disk. */
  set(isSet: boolean): Promise<void> {
    this.isSet = isSet;
    return this.kvWriter.save([
      { key: keyPath.restoring(this.clusterId), value: isSet ? utf8("1") : undefined },
    ]);
  }

  /** Returns the answer to a request for Regions by their keys; undefined if it may be served. */
  refusalOf(header: pdpb.RequestHeader | null): { header: pdpb.IResponseHeader } | undefined {
    if (!this.isSet || header?.callerComponent === OWN_CALLER) return undefined;
    return { header: errorHeader(this.clusterId, pdpb.ErrorType.UNKNOWN, REFUSAL) };
  }
}
