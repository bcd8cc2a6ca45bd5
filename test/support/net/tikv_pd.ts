/**
 * A proxy that makes Rutile's PD look like TiKV's PD v8.5.4. It lets through only the services, methods and routes that
 * PD has, and drops the parameters and fields that PD does not know.
 * Source: pd server/grpc_service.go, server/api/router.go, server/apiv2/handlers/keyspace.go.
 */
import { createServer, type IncomingMessage } from "node:http";
import { text } from "node:stream/consumers";
import { pdpb } from "../../../src/format/pb/index.js";
import { askHttp } from "../../../src/rpc/tls/index.js";
import { GrpcProxy, type Tap } from "../tidb/relay/proxy.js";

const words = (list: string): string[] => list.trim().split(/\s+/);

/** The services that Rutile may use, of those that PD has. */
const METHODS: Readonly<Record<string, readonly string[] | "all">> = {
  "pdpb.PD": words(`GetClusterInfo GetMinTS GetMembers Tso Bootstrap IsBootstrapped AllocID IsSnapshotRecovering
    GetStore PutStore GetAllStores StoreHeartbeat ReportBuckets RegionHeartbeat GetRegion GetPrevRegion GetRegionByID
    ScanRegions BatchScanRegions AskSplit AskBatchSplit ReportSplit ReportBatchSplit GetClusterConfig PutClusterConfig
    ScatterRegion GetGCSafePoint SyncRegions UpdateGCSafePoint UpdateServiceGCSafePoint GetOperator SyncMaxTS
    SplitRegions SplitAndScatterRegions GetDCLocationInfo StoreGlobalConfig LoadGlobalConfig WatchGlobalConfig
    ReportMinResolvedTS SetExternalTimestamp GetExternalTimestamp GetGCSafePointV2 UpdateGCSafePointV2
    UpdateServiceSafePointV2 WatchGCSafePointV2 GetAllGCSafePointV2`),
  "keyspacepb.Keyspace": words("LoadKeyspace WatchKeyspaces UpdateKeyspaceState GetAllKeyspaces"),
  "grpc.health.v1.Health": "all",
  "etcdserverpb.KV": "all",
  "etcdserverpb.Watch": "all",
  "etcdserverpb.Lease": "all",
};

/** The routes that `rutile ctl` may use, of those that PD has; `*` is one part of a path. */
const ROUTES: Readonly<Record<string, readonly string[]>> = {
  GET: words(`v1/cluster/status v1/config v1/config/placement-rule v1/config/region-label/rules v1/gc/safepoint
    v1/health v1/operators v1/operators/* v1/ping v1/regions/check/* v1/regions/store/* v1/scheduler-config/*/list
    v1/schedulers v1/schedulers/diagnostic/* v1/store/* v1/stores v1/admin/unsafe/remove-failed-stores/show
    v2/keyspaces`),
  POST: words(`v1/config v1/config/placement-rule v1/leader/resign v1/leader/transfer/* v1/operators v1/schedulers
    v1/schedulers/* v1/scheduler-config/*/config v1/store/*/label v1/store/*/limit v1/store/*/state
    v1/admin/unsafe/remove-failed-stores v2/keyspaces`),
  PUT: words("v2/keyspaces/*/state"),
  PATCH: words("v1/config/region-label/rules v2/keyspaces/*/config"),
  DELETE: words("v1/members/name/* v1/operators/* v1/scheduler-config/*/delete/* v1/schedulers/* v1/store/*"),
};

function lacks(path: string): string | undefined {
  const [, service = "", method = ""] = path.split("/");
  const methods = METHODS[service];
  if (methods === undefined) return `unknown service ${service}`;
  return methods === "all" || methods.includes(method) ? undefined : `unknown method ${method} for service ${service}`;
}

type Fields = Readonly<Record<string, unknown>>;
type Store = { readonly store: Fields; readonly status: Fields };

const withoutKeyMode = ({ status: { key_mode: _, ...status }, store }: Store): Store => ({ store, status });

/** Changes the answers that differ, by their routes. */
const ANSWERS: Readonly<Record<string, (answer: never) => unknown>> = {
  "v1/config": ({
    replication: { "avoid-two-voters": _, ...replication },
    schedule,
  }: Record<"replication" | "schedule", Fields>) => ({
    replication,
    schedule: {
      ...schedule,
      "store-limit": { 1: { "add-peer": 15, "remove-peer": 15 } },
      "schedulers-v2": [{ type: "balance-region", args: null, disable: false, "args-payload": "" }],
    },
  }),
  "v1/operators": (all: Fields[]) =>
    all.map(({ brief, desc, kind, region_id, status }) => ({ brief, desc, kind, region_id, status })),
  "v1/stores": (all: { stores: Store[] }) => ({ ...all, stores: all.stores.map(withoutKeyMode) }),
  "v1/store/*": withoutKeyMode,
};

export class TikvPd {
  address = "";
  /** The requests over HTTP that have reached PD and may have changed something, as "METHOD path". */
  readonly changes: string[] = [];
  hasRules = true;
  /** As Rutile's PD of 0.1.0 does. */
  namesVersion = false;
  /** Awaited before the answer of a method is passed on. */
  beforeAnswer: ((method: string) => Promise<void>) | undefined;
  private readonly proxy: GrpcProxy;
  private readonly http = createServer((request, response) => {
    this.answer(request).then(
      ([status, body]) => response.writeHead(status).end(body),
      () => response.destroy(),
    );
  });

  private constructor(private readonly target: string) {
    this.proxy = new GrpcProxy(target, (method) => this.tapOf(method), {
      lacks,
      onHttp: (socket) => this.http.emit("connection", socket),
    });
  }

  /** Opens the proxy before the PD at `target`. */
  static async before(target: string): Promise<TikvPd> {
    const pd = new TikvPd(target);
    pd.address = await pd.proxy.listen();
    return pd;
  }

  close(): Promise<void> {
    return this.proxy.close();
  }

  private tapOf(method: string): Tap {
    const onResponse = async (message: Buffer): Promise<Uint8Array> => {
      await this.beforeAnswer?.(method);
      return method === "GetMembers" ? this.members(message) : message;
    };
    if (method !== "AllocID") return { onResponse };
    const { AllocIDRequest } = pdpb;
    const changeRequest = (message: Buffer) =>
      AllocIDRequest.encode({ header: AllocIDRequest.decode(message).header }).finish();
    return { onResponse, changeRequest };
  }

  /** Keeps clients at the proxy, and drops Rutile's own fields. */
  private members(message: Buffer): Uint8Array {
    const { etcdLeader, header, leader, members } = pdpb.GetMembersResponse.decode(message);
    for (const member of [etcdLeader, leader, ...members]) {
      if (!member) continue;
      member.clientUrls = [`http://${this.address}`];
      if (!this.namesVersion) member.binaryVersion = "";
    }
    return pdpb.GetMembersResponse.encode({ etcdLeader, header, leader, members }).finish();
  }

  private async answer(request: IncomingMessage): Promise<readonly [status: number, body: string]> {
    const { method = "GET" } = request;
    const { pathname, searchParams } = new URL(request.url ?? "/", "http://pd");
    const sent = await text(request);
    const route = ROUTES[method]?.find((it) => new RegExp(`^/pd/api/${it.replaceAll("*", "[^/]+")}$`).test(pathname));
    if (route === undefined) return [404, "404 page not found\n"];
    if (route === "v1/config/placement-rule" && !this.hasRules) return [412, '"placement rules feature is disabled"'];
    if (pathname.endsWith("/balance-region-scheduler/list")) return [200, "not implements"];
    if (pathname.endsWith("/operators/reasons")) return [400, '"strconv.ParseUint: invalid syntax"'];
    for (const own of ["shrink", "check", ...(route === "v1/operators/*" ? ["object"] : [])]) searchParams.delete(own);
    const body = sent === "" ? undefined : JSON.parse(sent);
    delete body?.["dry-run"];
    if (method !== "GET") this.changes.push(`${method} ${pathname}`);
    const answer = await askHttp(this.target, `${pathname}?${searchParams}`, { method, body }, undefined);
    const change = method === "GET" && answer.ok ? ANSWERS[route] : undefined;
    return [
      answer.status,
      change === undefined ? answer.text : JSON.stringify(change(JSON.parse(answer.text) as never)),
    ];
  }
}
