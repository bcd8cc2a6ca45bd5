/** rutilepb.Recovery: the reports of stores in an unsafe recovery. */
import type { rutilepb } from "../../../format/pb/index.js";
import { recoveryPlanToPb, recoveryReportFromPb } from "../../../format/region/index.js";
import type { RaftCluster } from "../cluster.js";
import { checked } from "./guards.js";
import { okHeader } from "./header.js";
import type { Handlers } from "./unary.js";

export function recoveryHandlers(cluster: RaftCluster): Handlers<"rutilepb.Recovery"> {
  return {
    Report: checked(cluster, async (request: rutilepb.ReportRequest) => {
      const plan = await cluster.recovery.onReport(recoveryReportFromPb(request));
      return {
        header: okHeader(cluster.id),
        plan: plan === undefined ? null : recoveryPlanToPb(plan),
      };
    }),
  };
}
