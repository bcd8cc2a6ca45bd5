/** What a PD serves over links, to the store and the clients of open(). */
import { status } from "@grpc/grpc-js";
import {
  type Routes,
  routesOf,
  type TimestampSource,
  timestampRoutes,
} from "../../rpc/link/index.js";
import { timestampToU64 } from "../tso/index.js";
import type { Term } from "./term.js";
import type { TsoService } from "./tso.js";

type Outcome = Awaited<ReturnType<TimestampSource>>;

export function timestampSource(tso: TsoService): TimestampSource {
  return (count) => {
    let atOnce: Outcome | undefined;
    let give = (outcome: Outcome): void => {
      atOnce = outcome;
    };
    tso.request(count, (answer) => {
      if (answer.kind === "ok") give(timestampToU64(answer.timestamp));
      else give({ code: status.UNKNOWN, details: answer.message });
    });
    return (
      atOnce ??
      new Promise((resolve) => {
        give = resolve;
      })
    );
  };
}

/** Leaves out the services of etcd and of SQL nodes, which a PdClient does not call. */
export function pdRoutes({ grpc, parts }: Term): Routes {
  const own = grpc.filter(([service]) => /^(pdpb|keyspacepb|rutilepb)\./.test(service));
  const routes = own.flatMap(([service, handlers]) => routesOf(service, handlers));
  return [...routes, ...timestampRoutes(timestampSource(parts.tso))];
}
