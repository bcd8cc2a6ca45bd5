/** The PD of `start` and `pd`: alone at first, and one of several hosts once others join (src/membership). */
import { assert } from "../base/index.js";
import type { Loaded, PdConfig } from "../config/index.js";
import { type Front, HostAgent, hostHooks, type PdFronts } from "../membership/index.js";
import {
  type HostHooks,
  type Pd,
  type PdDeps,
  type PdOptions,
  startElectedPd,
  startPd,
  startStandbyPd,
} from "../pd/index.js";
import { addressOf } from "../pd_client/index.js";
import { type HostRole, hostSettings } from "./host_options.js";
import { moveDirectory } from "./pd_move.js";
import { type PdNode, startPdNode } from "./pd_node.js";
import type { Environment } from "./process/environment.js";
import { isHostRemoval, leave, partOf } from "./process/removal.js";
import { checkDataDir } from "./process/startup_checks.js";

/** A stop of PD only ends streams. */
export const PD_GRACE_MS = 20_000;

export interface HostNode {
  readonly pd: PdNode;
  /** Undefined beside an external etcd, where PDs find each other without it. */
  readonly agent?: HostAgent;
}

class NodeFronts implements PdFronts {
  /** Of the front that has started last. */
  node: PdNode | undefined;

  constructor(
    private config: PdConfig,
    private readonly role: HostRole,
    private readonly env: Environment,
    private readonly hooks: () => HostHooks,
  ) {}

  sole: PdFronts["sole"] = () => this.open(this.config, startPd);

  standby: PdFronts["standby"] = () =>
    this.open({ ...this.config, "gc.enable": false }, (options, deps) =>
      startStandbyPd(options, this.config.lease * 1000, deps),
    );

  voter: PdFronts["voter"] = (etcd, name) =>
    this.open({ ...this.config, name }, (options, deps, signal) =>
      startElectedPd(options, etcd, deps, signal),
    );

  move: PdFronts["move"] = async (etcd) =>
    void (await moveDirectory(this.config, this.role.dir, etcd));

  private open<P extends Pd>(
    config: PdConfig,
    start: (options: PdOptions, deps: PdDeps, signal: AbortSignal) => Promise<P>,
  ): Front<P> {
    const portRetry = this.env.options.portRetry && this.node === undefined;
    const env = { ...partOf(this.env, PD_GRACE_MS), options: { ...this.env.options, portRetry } };
    const starting = new AbortController();
    let pd: P;
    const started = startPdNode(config, this.role.dir, this.role.flag, env, {
      start: async (options, deps) =>
        (pd = await start(options, { ...deps, hosts: this.hooks() }, starting.signal)),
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
      await started.catch(() => {});
      if (!(await env.shutdown.run())) throw new Error("PD did not stop cleanly");
    };
    return { started, stop };
  }
}

/** Starts PD and waits until its port serves a cluster. Ends the process if the host was removed. */
export async function startHostNode(
  config: Loaded<"pd">,
  role: HostRole,
  env: Environment,
): Promise<HostNode> {
  const { values } = config;
  if (values["etcd.endpoints"].length > 0)
    return { pd: await startPdNode(values, role.dir, role.flag, env) };
  const logger = env.logger.child({ component: "host" });
  const settings = hostSettings(config, role, logger);
  if (role.dir !== "") checkDataDir(role.dir);
  const onFatal = (error: unknown): void => {
    if (isHostRemoval(error)) void leave(env, error);
    else env.fatal(error);
  };
  const deps = { clock: env.clock, logger, signal: env.signal, onFatal };
  const named = { ...values, name: settings.name ?? values.name };
  const fronts = new NodeFronts(named, role, env, () =>
    hostHooks(agent, settings.tls?.peers.name, deps),
  );
  const agent: HostAgent = new HostAgent(settings, fronts, deps);
  env.shutdown.add("host", () => agent.stop());
  await agent.start().catch(async (error: unknown) => {
    if (isHostRemoval(error)) await leave(env, error);
    throw error;
  });
  assert(fronts.node !== undefined, "a host that has started has a front");
  return { pd: fronts.node, agent };
}
