/** The PD of `start` and `pd`: alone at first, and one of several hosts once others join (src/pd/membership). */

import type { Loaded, PdConfig } from "../base/config/index.js";
import { assert, reportedElsewhere } from "../base/index.js";
import { sleep } from "../base/timers/index.js";
import { tlsOptionOf } from "../client/internal.js";
import {
  type HostHooks,
  type Pd,
  type PdDeps,
  type PdOptions,
  startElectedPd,
  startPd,
  startStandbyPd,
} from "../pd/index.js";
import {
  type Front,
  HostAgent,
  hostHooks,
  type PdFronts,
  removeStoredKeys,
  systemPorts,
} from "../pd/membership/index.js";
import { addressOf } from "../pd_client/index.js";
import { awaitLeadersBackup } from "./continuous_backup/follower.js";
import { continuousBackupOf } from "./continuous_backup/start.js";
import type { ContinuousBackup } from "./continuous_backup/supervisor.js";
import { type HostRole, hostSettings } from "./host_options.js";
import { dataState } from "./layout.js";
import { moveDirectory } from "./pd_move.js";
import { type PdNode, type PdNodeOptions, startPdNode } from "./pd_node.js";
import type { Environment } from "./process/environment.js";
import { omitsRules, refuseRulesOfHosts } from "./process/missing_rules.js";
import { isHostRemoval, leave, partOf } from "./process/removal.js";
import { checkDataDir } from "./process/startup_checks.js";

/** A stop of PD only ends streams. */
export const PD_GRACE_MS = 20_000;

/** The share of a stop that a continuous backup may take. The store needs half of it for its leaders. */
const BACKUP_GRACE_SHARE = 0.25;

export interface HostNode {
  readonly pd: PdNode;
  /** Undefined beside an external etcd, where PDs find each other without it. */
  readonly agent?: HostAgent;
  /** Follows the PD that serves the port, which is another one after a join. */
  readonly ownTso: Pick<PdNode, "newestIssued" | "timestampsAtOnce">;
  /** Call it when the process has started all else, so that the backup is the first to stop. */
  startBackup(graceMs: number): void;
}

class NodeFronts implements PdFronts {
  /** Of the front that has started last. */
  node: PdNode | undefined;

  constructor(
    private config: PdConfig,
    private readonly role: HostRole,
    private readonly env: Environment,
    private readonly hooks: () => HostHooks,
    private readonly common: Pick<PdNodeOptions, "backup" | "given" | "isBesideStore" | "onSlowSave" | "storeDueTs">,
  ) {}

  sole: PdFronts["sole"] = () => this.open(this.config, startPd);

  standby: PdFronts["standby"] = () =>
    this.open({ ...this.config, "gc.enable": false }, (options, deps) =>
      startStandbyPd(options, this.config.lease * 1000, deps),
    );

  voter: PdFronts["voter"] = (etcd, name) =>
    this.open({ ...this.config, name }, (options, deps, signal) => startElectedPd(options, etcd, deps, signal));

  move: PdFronts["move"] = async (etcd) => void (await moveDirectory(this.config, this.role.dir, etcd));

  private open<P extends Pd>(
    config: PdConfig,
    start: (options: PdOptions, deps: PdDeps, signal: AbortSignal) => Promise<P>,
  ): Front<P> {
    const portRetry = this.env.options.portRetry && this.node === undefined;
    const env = { ...partOf(this.env, PD_GRACE_MS), options: { ...this.env.options, portRetry } };
    const starting = new AbortController();
    let pd: P;
    const started = startPdNode(config, this.role.dir, this.role.flag, env, {
      ...this.common,
      start: async (options, deps) => (pd = await start(options, { ...deps, hosts: this.hooks() }, starting.signal)),
    }).then((node) => {
      this.node = node;
      // The next front takes the port that this one got.
      const advertised = pd.clientUrls.flatMap((url) => addressOf(url) ?? []);
      this.config = {
        ...this.config,
        "client-urls": [node.address],
        "advertise-client-urls": advertised,
      };
      return pd;
    });
    const stop = async (): Promise<void> => {
      starting.abort();
      await started.catch(reportedElsewhere);
      if (!(await env.shutdown.run())) throw new Error("PD did not stop cleanly");
    };
    return { started, stop };
  }
}

/** `current` returns the PD that serves the port, which is another one after a join. */
function backupStarter(
  backup: ContinuousBackup | undefined,
  current: () => PdNode,
  env: Environment,
): HostNode["startBackup"] {
  return (graceMs) => {
    if (backup === undefined) return;
    backup.start({
      leads: () => current().leads(),
      isAlone: () => current().isAlone(),
      source: async () => ({
        pdEndpoints: [current().advertisedAddress],
        tls: tlsOptionOf(current().clientTls),
      }),
    });
    env.shutdown.add("continuous backup", async () => {
      const limitMs = graceMs * BACKUP_GRACE_SHARE;
      const endMs = env.clock.monotonicMs() + limitMs;
      await awaitLeadersBackup(current(), limitMs);
      await backup.stop(Math.max(0, endMs - env.clock.monotonicMs()));
    });
  };
}

/** Starts PD and waits until its port serves a cluster. Ends the process if the host was removed. */
export async function startHostNode(config: Loaded<"pd">, role: HostRole, env: Environment): Promise<HostNode> {
  const { given, values } = config;
  const backup = continuousBackupOf(config, role.dir, env);
  const { hasStore: isBesideStore, onSlowSave, storeDueTs } = role;
  const common = { backup, given, isBesideStore, onSlowSave, storeDueTs };
  if (values["etcd.endpoints"].length > 0) {
    const pd = await startPdNode(values, role.dir, role.flag, env, common);
    await backup.keep?.();
    const startBackup = backupStarter(backup.runner, () => pd, env);
    return { pd, ownTso: pd, startBackup };
  }
  const logger = env.logger.child({ component: "host" });
  if (role.dir !== "") removeStoredKeys(role.dir, logger);
  const settings = hostSettings(config, role, logger);
  if (role.dir !== "") checkDataDir(role.dir);
  if (dataState("pd", role.dir) === "new" && omitsRules(values, given)) await refuseRulesOfHosts(values);
  const onFatal = (error: unknown): void => {
    if (isHostRemoval(error)) void leave(env, error);
    else env.fatal(error);
  };
  const deps = { clock: env.clock, logger, signal: env.signal, onFatal };
  const named = { ...values, name: settings.name ?? values.name };
  const hooks = (): HostHooks => hostHooks(agent, settings.tls?.name, { ...deps, sleep });
  const fronts = new NodeFronts(named, role, env, hooks, common);
  const agent: HostAgent = new HostAgent(settings, systemPorts(settings, fronts, deps), deps);
  env.shutdown.add("host", () => agent.stop());
  await agent.start().catch(async (error: unknown) => {
    if (isHostRemoval(error)) await leave(env, error);
    throw error;
  });
  assert(fronts.node !== undefined, "a host that has started has a front");
  const pd = fronts.node;
  await backup.keep?.();
  const current = (): PdNode => fronts.node ?? pd;
  return {
    pd,
    agent,
    ownTso: {
      timestampsAtOnce: (count, clusterId) => current().timestampsAtOnce(count, clusterId),
      newestIssued: (clusterId) => current().newestIssued(clusterId),
    },
    startBackup: backupStarter(backup.runner, current, env),
  };
}
