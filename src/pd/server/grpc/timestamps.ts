/** pdpb.PD: timestamps that SQL nodes and stores share through PD. */
import { status } from "@grpc/grpc-js";
import { fromBigInt, pdpb, toBigInt } from "../../../format/pb/index.js";
import { idFromPb } from "../../../format/region/index.js";
import { type TsoAnswer, timestampToU64 } from "../../tso/index.js";
import type { RaftCluster } from "../cluster.js";
import type { ExternalTimestamp, MinResolvedTs } from "../timestamps.js";
import type { TsoService } from "../tso.js";
import { bootstrapped } from "./guards.js";
import { errorHeader, okHeader, statusError } from "./header.js";
import type { Handlers } from "./unary.js";

export interface TimestampDeps {
  readonly cluster: RaftCluster;
  readonly tso: TsoService;
  readonly externalTs: ExternalTimestamp;
  readonly resolvedTs: MinResolvedTs;
}

/** Returns the methods. */
export function timestampHandlers(deps: TimestampDeps): Handlers<"pdpb.PD"> {
  const { cluster, externalTs, resolvedTs, tso } = deps;
  const header = okHeader(cluster.id);
  return {
    GetExternalTimestamp: bootstrapped(cluster, async () => {
      return { header, timestamp: fromBigInt(await externalTs.get()) };
    }),
    SetExternalTimestamp: bootstrapped(cluster, async ({ timestamp }: pdpb.SetExternalTimestampRequest) => {
      const now = await new Promise<TsoAnswer>((resolve) => tso.request(1, resolve));
      if (now.kind !== "ok") throw statusError(status.UNKNOWN, now.message);
      const set = await externalTs.set(toBigInt(timestamp), timestampToU64(now.timestamp));
      if (set.ok) return { header };
      return { header: errorHeader(cluster.id, pdpb.ErrorType.INVALID_VALUE, set.error) };
    }),
    ReportMinResolvedTS: bootstrapped(cluster, ({ minResolvedTs, storeId }: pdpb.ReportMinResolvedTsRequest) => {
      const wrong = resolvedTs.report(idFromPb(storeId), toBigInt(minResolvedTs));
      if (wrong !== undefined) throw statusError(status.UNKNOWN, wrong);
      return { header };
    }),
  };
}
