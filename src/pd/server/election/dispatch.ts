/**
 * The client port of one PD among several. Every member says who the members are. All else is the
 * leader's: a follower refuses PD's own services, whose clients look for the leader, and passes on the rest.
 */
import type { RequestListener } from "node:http";
import { type ServerInterceptor, status, type UntypedServiceImplementation } from "@grpc/grpc-js";
import { rethrowAssertion } from "../../../base/index.js";
import { methodsOf, type ServiceName } from "../../../format/pb/index.js";
import type { PdDeps } from "../deps.js";
import type { ClientPortServices } from "../front.js";
import type { PdHealth } from "../grpc/health.js";
import { type Discovery, discoveryHandlers } from "../grpc/service.js";
import { unaryService } from "../grpc/unary.js";
import { sendJson, sendMetrics } from "../http/api.js";
import { type MemberCondition, withProbes } from "../http/probes.js";
import { pdMetrics } from "../metrics.js";
import { listedCall } from "../open_calls.js";
import type { Candidate } from "./candidate.js";
import { type AnyCall, LEADER_CHANGED, type Reply, refuse } from "./forward.js";

const REFUSED: readonly ServiceName[] = [
  "pdpb.PD",
  "keyspacepb.Keyspace",
  "resource_manager.ResourceManager",
  "rutilepb.Backups",
  "rutilepb.Capabilities",
  "rutilepb.PdMarks",
  "rutilepb.Recovery",
];
const PASSED_ON: readonly ServiceName[] = [
  "etcdserverpb.KV",
  "etcdserverpb.Lease",
  "etcdserverpb.Cluster",
  "etcdserverpb.Maintenance",
  "etcdserverpb.Watch",
  "v3lockpb.Lock",
  "v3electionpb.Election",
  "meta_storagepb.MetaStorage",
];
/** Clients match the text. */
const NOT_LEADER = { code: status.UNAVAILABLE, details: "not leader" };
const ETCD_PATH = /^\/(etcdserverpb|v3lockpb|v3electionpb)\./;

/** What a member must know to answer, refuse or pass on. */
export type Dispatcher = Discovery & MemberCondition & Pick<Candidate, "forwarder" | "leadership" | "term">;

type Handle = (call: AnyCall, reply: Reply) => void;

/**
 * Lets an answer leave only under the lease, checked after the answer was made: so no timestamp follows
 * one of the next leader. Calls end with the leadership in which they began.
 */
function leaseGuard(candidate: Dispatcher): ServerInterceptor {
  return ({ path }, call) => {
    const { leadership } = candidate;
    if (/^\/(grpc\.health\.|diagnosticspb\.|rutilepb\.Hosts\/)|\/(GetMembers|GetClusterInfo)$/.test(path))
      return call as never;
    const end = (): void => call.sendStatus(ETCD_PATH.test(path) ? LEADER_CHANGED : NOT_LEADER);
    const isOver = (): boolean => leadership !== candidate.leadership || leadership?.lease.isValid === false;
    const guarded = listedCall(call, leadership?.calls, end);
    guarded.sendMessage = (message, callback) => {
      if (isOver()) end();
      else call.sendMessage(message, callback);
    };
    // A write that loses the lease fails its handler, which may answer before the leadership ends its calls.
    guarded.sendStatus = (sent) => (sent.code === status.INTERNAL && isOver() ? end() : call.sendStatus(sent));
    return guarded as never;
  };
}

/** Lets the leader take calls over. On a follower they reach `dispatched`. */
function ofLeader(candidate: Dispatcher): ServerInterceptor {
  return (method, call) => {
    const interceptors = candidate.term?.portServices().interceptors ?? [];
    return interceptors.reduce((inner, intercept) => intercept(method, inner), call) as never;
  };
}

function dispatched(service: ServiceName, candidate: Dispatcher): UntypedServiceImplementation {
  const methods = Object.entries(methodsOf(service)).map(([name, method]): [string, Handle] => [
    name,
    (call, reply) => {
      const own = candidate.term?.portServices().grpc.find(([served]) => served === service)?.[1];
      const handle = own?.[name] as Handle | undefined;
      if (handle !== undefined) handle(call, reply);
      else if (own !== undefined)
        refuse(call, reply, {
          code: status.UNIMPLEMENTED,
          details: `The server does not implement the method ${name}`,
        });
      else if (REFUSED.includes(service)) refuse(call, reply, NOT_LEADER);
      else candidate.forwarder.grpc(method, call, reply);
    },
  ]);
  return Object.fromEntries(methods);
}

function httpListener(candidate: Dispatcher, { metricsText }: PdDeps): RequestListener {
  return (request, response) => {
    const { term } = candidate;
    const [path] = (request.url ?? "").split("?", 1);
    if (term !== undefined) term.portServices().http(request, response);
    else if (path === "/pd/api/v1/ping") sendJson(response, 200, "");
    else if (path === "/metrics" && metricsText !== undefined) {
      sendMetrics(response, metricsText).catch((error: unknown) => {
        rethrowAssertion(error);
        response.destroy();
      });
    } else candidate.forwarder.http(request, response, candidate.obstacle);
  };
}

export function electedServices(candidate: Dispatcher, health: PdHealth, deps: PdDeps): ClientPortServices {
  const unaryDeps = { ...deps, metrics: pdMetrics(deps.metrics) };
  const discovery = unaryService("pdpb.PD", discoveryHandlers(candidate, deps.hosts?.timeline), unaryDeps);
  const grpc = [...REFUSED, ...PASSED_ON].map(
    (name) => [name, { ...dispatched(name, candidate), ...(name === "pdpb.PD" && discovery) }] as const,
  );
  return {
    grpc: [...grpc, health.service(unaryDeps)],
    http: withProbes(candidate, httpListener(candidate, deps)),
    interceptors: [leaseGuard(candidate), ofLeader(candidate)],
  };
}
