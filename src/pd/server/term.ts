/**
 * Everything that the leading PD serves, loaded from its data. A PD alone has one term, as long as its
 * process; one of several has a new one each time that it is elected. Not here: the port.
 *
 * A term begins with no operators, no pauses of schedulers and no history in the heat map.
 */

import type { RequestListener } from "node:http";
import { type Clock, Prng } from "../../base/index.js";
import type { ServiceName } from "../../format/pb/index.js";
import { newClusterId } from "../../format/region/index.js";
import { EtcdStore, type Kv, loadClusterId, saveClusterId } from "../storage/index.js";
import { BackupLedger } from "./backup/ledger.js";
import { RestoringMark } from "./backup/restoring.js";
import { backupHandlers } from "./backup/status.js";
import { RaftCluster } from "./cluster.js";
import type { PdDeps } from "./deps.js";
import { EtcdChanges } from "./etcd/changes.js";
import { Lessor } from "./etcd/lessor.js";
import { etcdServices } from "./etcd/services.js";
import type { ClientPortServices } from "./front.js";
import { type PdGc, pdGc } from "./gc_control.js";
import { GcManager } from "./gc_manager.js";
import { GcReaders } from "./gc_readers.js";
import { feedTermHandlers } from "./grpc/feed_terms.js";
import { HeartbeatStreams } from "./grpc/hb_streams.js";
import { keyspaceHandlers, keyspaceStreams } from "./grpc/keyspace.js";
import { marksHandlers } from "./grpc/marks.js";
import { recoveryHandlers } from "./grpc/recovery.js";
import { resourceGroupHandlers, resourceGroupStreams } from "./grpc/resource_groups.js";
import { pdHandlers } from "./grpc/service.js";
import { storeProbe } from "./grpc/store_probe.js";
import { pdStreams } from "./grpc/streams.js";
import { tsoInterceptor } from "./grpc/tso_stream.js";
import { type Handlers, unaryService } from "./grpc/unary.js";
import { durationText } from "./http/answers.js";
import { httpApi } from "./http/api.js";
import type { Json } from "./http/json.js";
import { allRegions } from "./http/regions.js";
import { IdService } from "./id.js";
import { KvWriter } from "./kv_writer.js";
import { linkInterceptor } from "./link.js";
import { MarkMessenger } from "./marks/messenger.js";
import { markedState } from "./marks/state.js";
import type { Membership } from "./member.js";
import { bindStateMetrics, type PdMetrics, pdMetrics } from "./metrics.js";
import { PD_VERSION, type PdOptions } from "./options.js";
import { configSection, quotedSection } from "./scheduling/config.js";
import { SettingsKeeper } from "./scheduling/kept_settings.js";
import { TermTicks } from "./scheduling/ticks.js";
import { loadSharedState, type SharedState } from "./shared_state.js";
import { Inspector } from "./tolerance/inspector.js";
import { StoreSurvey } from "./tolerance/store_survey.js";
import { TsoService } from "./tso.js";
import { type PdView, pdView, storeViews } from "./view.js";

export interface Term {
  /** The services that a PdClient calls. */
  readonly ownServices: ClientPortServices["grpc"];
  /** Returns all that the port serves, which is built at the first call: a PD in a program seldom has a port. */
  portServices(): ClientPortServices;
  readonly gc: PdGc;
  /** What the services share; a simulator calls these in place of the services. */
  readonly parts: TermParts;
  /** Ends scheduling and the expiry of leases; requests are still answered. */
  rest(): void;
  stop(): Promise<void>;
}

/** Returns the id of the cluster; a new id has the time in its high half, as in PD. */
export async function ownClusterId(kv: Kv, deps: PdDeps): Promise<bigint> {
  const known = loadClusterId(kv);
  if (known !== undefined) return known;
  const id = newClusterId(deps.clock.nowMs(), deps.randomU32());
  await saveClusterId(kv, id);
  deps.logger.info("init cluster id", { cluster_id: id });
  return id;
}

/** Timestamps never go back, so they must not follow a leap of this host's clock that the others have not made. */
export function agreedClock({ clock, hosts }: PdDeps): Clock {
  if (hosts === undefined) return clock;
  return {
    nowMs: () => {
      const wallMs = clock.nowMs();
      return wallMs - Math.round(hosts.clockGapMs(wallMs));
    },
    monotonicMs: () => clock.monotonicMs(),
    turnMs: () => clock.turnMs(),
  };
}

/** Returns the configuration in effect, under PD's names. */
function configJson({ cluster, deps, kept, membership, options }: TermParts, section: typeof configSection): Json {
  const { clientUrls } = membership.self();
  const settings = deps.settings?.(kept?.inEffect) as Readonly<Record<string, Record<string, Json>>> | undefined;
  return {
    ...settings,
    gc: { ...settings?.gc, ...section(cluster.config, "gc") },
    name: options.name,
    "data-dir": options.dataDir,
    "client-urls": membership.urls.listening,
    "advertise-client-urls": clientUrls.join(","),
    "tso-save-interval": durationText(options.tsoSaveIntervalMs),
    "tso-update-physical-interval": durationText(options.tsoUpdateIntervalMs),
    schedule: section(cluster.config, "schedule"),
    replication: section(cluster.config, "replication"),
    "cluster-version": PD_VERSION,
  };
}

/** What the services of one PD share. */
export interface TermParts extends SharedState {
  readonly cluster: RaftCluster;
  readonly tso: TsoService;
  readonly ids: IdService;
  readonly gc: GcManager;
  readonly kept: SettingsKeeper | undefined;
  readonly backupLedger: BackupLedger;
  readonly restoring: RestoringMark;
  readonly store: EtcdStore;
  readonly lessor: Lessor;
  readonly kvWriter: KvWriter;
  readonly heartbeats: HeartbeatStreams;
  readonly messenger: MarkMessenger;
  readonly ticks: TermTicks;
  readonly metrics: PdMetrics;
  readonly membership: Membership;
  readonly options: PdOptions;
  readonly deps: PdDeps;
}

function unaryOf({ deps: { clock, logger }, metrics, ticks }: TermParts) {
  return <S extends ServiceName>(name: S, handlers: Handlers<S>) =>
    [name, unaryService(name, handlers, { clock, logger, metrics, onHandled: ticks.review })] as const;
}

function ownServicesOf(parts: TermParts): ClientPortServices["grpc"] {
  const { cluster, keyspaces, deps } = parts;
  const { clock, logger } = deps;
  const times = { nowMs: () => clock.nowMs(), monotonicMs: () => clock.monotonicMs() };
  const streams = pdStreams({ ...parts, ...times, logger });
  const unary = unaryOf(parts);
  const [pdName, pdUnary] = unary("pdpb.PD", pdHandlers(parts, deps.hosts?.timeline));
  const [keyspace, lookUps] = unary("keyspacepb.Keyspace", keyspaceHandlers(cluster, keyspaces));
  return [
    [pdName, { ...pdUnary, ...streams }],
    unary("rutilepb.Backups", backupHandlers(cluster, parts.backupLedger)),
    unary("rutilepb.Capabilities", feedTermHandlers(cluster, parts.backupLedger)),
    unary("rutilepb.PdMarks", marksHandlers(cluster, parts.messenger)),
    unary("rutilepb.Recovery", recoveryHandlers(cluster)),
    [keyspace, { ...lookUps, ...keyspaceStreams(cluster, keyspaces) }],
  ];
}

/** Returns the services of SQL nodes and of etcd's clients. */
function otherServicesOf(parts: TermParts, changes: EtcdChanges): ClientPortServices["grpc"] {
  const { cluster, metrics, resources } = parts;
  const unary = unaryOf(parts);
  const [group, groupMethods] = unary("resource_manager.ResourceManager", resourceGroupHandlers(resources));
  return [
    [group, { ...groupMethods, ...resourceGroupStreams(resources, { metrics }) }],
    ...etcdServices({ ...parts, changes, clusterId: cluster.id }, unary),
  ];
}

function httpListener(
  parts: TermParts,
  inspector: Inspector,
  survey: PdView["survey"],
  stores: StoreSurvey,
  startedMs: number,
): RequestListener {
  const { deps } = parts;
  const { clock, metricsText } = deps;
  const verdict: PdView["verdict"] = () => inspector.verdict();
  const config = (): Json => configJson(parts, configSection);
  const nowMs = (): number => deps.clock.nowMs();
  const api = httpApi({
    ...parts,
    nowMs,
    startedSeconds: Math.floor(startedMs / 1000),
    monotonicMs: () => deps.clock.monotonicMs(),
    config: () => configJson(parts, quotedSection),
    verdict,
    stores,
    metricsText: metricsText && (() => inspector.refresh().then(metricsText)),
    runGc: deps.runGc,
    setLogLevel: deps.setLogLevel,
    page: deps.page?.(
      pdView({ ...parts, member: () => parts.membership.self(), config, clock, survey, verdict }),
      startedMs,
    ),
    logger: deps.logger,
  });
  return (request, response) => {
    response.once("close", parts.ticks.review);
    api(request, response);
  };
}

/**
 * Resolves when the stores have been asked how far earlier PDs had got, and the first windows of ids and
 * timestamps beyond that are saved.
 */
export async function startTerm(
  kv: Kv,
  clusterId: bigint,
  membership: Membership,
  options: PdOptions,
  deps: PdDeps,
): Promise<Term> {
  const { clock, logger, onFatal } = deps;
  const { limits } = options;
  const ids = new IdService(kv, clusterId);
  const metrics = pdMetrics(deps.metrics);
  const heartbeats = new HeartbeatStreams(clusterId, (event) => {
    metrics.orders.inc(1, { type: "push", status: event });
  });
  const seed = (BigInt(deps.randomU32()) << 32n) | BigInt(deps.randomU32());
  const isAloneWithStore = (): boolean =>
    (options.tsoIsExact === true || options.isBesideStore?.() === true) && cluster.hasOneStore;
  const cluster: RaftCluster = new RaftCluster(
    clusterId,
    { schedule: options.schedule, probeTimeoutMs: limits.probeTimeoutMs },
    {
      kv,
      clock,
      logger,
      onFatal,
      ids,
      probe: deps.probe ?? storeProbe(deps.tls?.client),
      prng: new Prng(seed),
      sendOrder: deps.sendOrder ?? ((order) => heartbeats.send(order)),
      meetHosts: deps.hosts?.meetAll,
      hasMachinePerHost: deps.hosts?.hasMachinePerHost,
      isAloneWithStore,
      onLoss: (id): Promise<void> => backupLedger.noteRecovery(id),
    },
  );
  const tso = new TsoService(
    {
      pendingMax: limits.tsoPendingMax,
      saveIntervalMs: options.tsoSaveIntervalMs,
      updateIntervalMs: options.tsoUpdateIntervalMs,
      isReadOnly: options.isReadOnly,
      isExact: () => options.tsoIsExact === true || isAloneWithStore(),
      onSlowSave: options.onSlowSave,
    },
    { kv, clusterId, clock: agreedClock(deps), logger, onFatal },
  );
  const kvWriter = new KvWriter(kv, onFatal);
  const store = new EtcdStore(kv);
  const lessor = new Lessor({ kv, store, kvWriter, clock, randomU32: deps.randomU32 });
  const shared = loadSharedState(cluster, { kv, kvWriter, clock, etcd: store });
  const { keyspaces } = shared;
  const gc = new GcManager(clusterId, { kv, etcd: store, keyspaces, kvWriter, clock, logger });
  const kept = options.kept && new SettingsKeeper(clusterId, options.kept, { kv, kvWriter, logger });
  const own = { cluster, tso, ids, gc, kept, store, lessor, kvWriter, heartbeats, metrics, ...shared };
  const messenger = new MarkMessenger(cluster, deps.tls?.client, deps.callStore);
  const { isBackupOff: isOff, isReadOnly } = options;
  const backupLedger = new BackupLedger(deps.backup, { ...own, kv, clock, logger, isOff, isReadOnly });
  const restoring = new RestoringMark(clusterId, kv, kvWriter);
  const tick = (): void => {
    cluster.tick();
    lessor.tick();
    if (!cluster.bootstrapped) return;
    shared.resources.tick();
    shared.flowHistory.tick(clock.nowMs(), () => allRegions(cluster));
  };
  const ticks = new TermTicks(clock, tick, () => cluster.isAtRest && lessor.isEmpty);
  const parts: TermParts = {
    ...own,
    ticks,
    backupLedger,
    restoring,
    messenger,
    membership,
    options,
    deps,
  };
  bindStateMetrics(deps.metrics, {
    cluster,
    gc,
    tso,
    monotonicMs: () => clock.monotonicMs(),
  });
  const stores = new StoreSurvey(() => clock.monotonicMs(), deps.tls?.client, deps.patience);
  const survey: PdView["survey"] = () => stores.run(storeViews({ clock, cluster, store }));
  const inspector = new Inspector(parts, survey, deps);
  const ownServices = ownServicesOf(parts);
  // Only at the start is the newest revision certain to be on disk.
  const changes = new EtcdChanges(store, kvWriter);
  const startedMs = clock.nowMs();
  let services: ClientPortServices | undefined;
  const portServices = (): ClientPortServices =>
    (services ??= {
      grpc: [...ownServices, ...otherServicesOf(parts, changes)],
      interceptors: [
        tsoInterceptor({ clusterId, metrics, tso, pendingMax: limits.streamPendingMax }),
        linkInterceptor(tso, clusterId, limits.streamPendingMax),
      ],
      http: httpListener(parts, inspector, survey, stores, startedMs),
    });
  cluster.marks.cover(markedState(parts));
  await messenger.askAll();
  // These may have failed together with the last PD, which alone knew what they led.
  for (const id of cluster.marks.rollCall.silentStores)
    if (cluster.marks.isReporter(id)) cluster.coordinator.probation.begin(id);
  await ids.reserve();
  await tso.start();
  messenger.tell();
  for (const source of [ids, tso, keyspaces]) source.watch(() => messenger.tell());
  // Nobody could renew a lease while this PD loaded its data and waited for the stores.
  lessor.renewAll();
  ticks.start();
  const rest = (): void => ticks.stop();
  const stop = (): Promise<void> => {
    rest();
    messenger.stop();
    inspector.stop();
    return tso.stop();
  };
  const readers = new GcReaders(cluster, deps);
  return { ownServices, portServices, parts, gc: pdGc(cluster, tso, gc, readers, kept), rest, stop };
}
