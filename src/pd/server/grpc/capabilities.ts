/** rutilepb.Capabilities: a store or a client asks what all members understand. */
import type { rutilepb } from "../../../pb/index.js";
import type { RaftCluster } from "../cluster.js";
import { bootstrapped } from "./guards.js";
import { okHeader } from "./header.js";
import type { Handlers } from "./unary.js";

export function capabilityHandlers(cluster: RaftCluster): Handlers<"rutilepb.Capabilities"> {
  return {
    Agree: bootstrapped(cluster, async ({ wanted }: rutilepb.AgreeRequest) => ({
      header: okHeader(cluster.id),
      capabilities: await cluster.capabilities.agree(wanted),
    })),
  };
}
