/**
 * What probes and load balancers ask a PD. Each member answers for itself, so these paths are never
 * passed on to the leader. Source: etcd etcdserver/api/etcdhttp, pd server/apiv2/handlers/ready.go.
 */
import type { RequestListener } from "node:http";
import { ETCD_VERSION } from "../etcd/members.js";
import { send } from "./api.js";

/** What one PD knows about itself. */
export interface MemberCondition {
  /** Returns why requests to this member cannot succeed; undefined if they can. */
  whyUnready(): string | undefined;
  /** Returns why this member could not lead if it were asked to; undefined if it could. */
  whyUnfitToLead(): string | undefined;
  /** Whether the cluster has its first Region; false if this member cannot find out. */
  isBootstrapped(): Promise<boolean>;
}

type Reply = readonly [status: number, type: string, body: string];
type Probe = (member: MemberCondition, isVerbose: boolean) => Reply | Promise<Reply>;

const text = (status: number, body: string): Reply => [status, "text/plain; charset=utf-8", body];
/** Without spaces, as etcd writes it: scripts compare the text. */
const json = (status: number, value: object): Reply => [status, "application/json", JSON.stringify(value)];

const PROBES: Readonly<Record<string, Probe>> = {
  "/live": () => text(200, ""),
  "/ready": (member) => {
    const reason = member.whyUnready();
    return reason === undefined ? text(200, "") : text(503, reason);
  },
  "/health": (member) => {
    const reason = member.whyUnready();
    return json(reason === undefined ? 200 : 503, { health: `${reason === undefined}`, reason });
  },
  "/version": () => json(200, { etcdserver: ETCD_VERSION, etcdcluster: ETCD_VERSION.replace(/\d+$/, "0") }),
  "/pd/api/v2/ready": async (member, isVerbose) => {
    const reason = member.whyUnfitToLead();
    const status = reason === undefined ? 200 : 500;
    if (!isVerbose) return text(status, reason ?? "");
    const isBootstrapped = await member.isBootstrapped();
    const isLoaded = isBootstrapped && reason === undefined;
    return json(status, { region_loaded: isLoaded, is_bootstrapped: isBootstrapped, reason });
  },
};

/** Returns a listener that answers probes and leaves all other requests to `rest`. */
export function withProbes(member: MemberCondition, rest: RequestListener): RequestListener {
  return async (request, response) => {
    const [path = "/", query = ""] = (request.url ?? "/").split("?", 2);
    const probe = Object.hasOwn(PROBES, path) ? PROBES[path] : undefined;
    if (probe === undefined) rest(request, response);
    else if (request.method === "GET" || request.method === "HEAD") {
      send(response, ...(await probe(member, new URLSearchParams(query).has("verbose"))));
    } else {
      response.setHeader("allow", "GET, HEAD").setHeader("connection", "close");
      send(response, ...text(405, `method ${request.method} is not allowed for ${path}`));
    }
  };
}
