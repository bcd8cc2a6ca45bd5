/** `rutile up`: PD and stores as child processes, until a signal. */
import { resolve } from "node:path";
import { type Loaded, logOptions } from "../../base/config/index.js";
import { logAssertion, reportedElsewhere, TikvError } from "../../base/index.js";
import { ETCD_NAME } from "../layout.js";
import { closeClusterOnce } from "../private_dirs.js";
import { type Environment, openEnvironment, type RunOptions } from "../process/environment.js";
import { clearReadyFile, writeReadyFile } from "../process/ready_file.js";
import { openTls } from "../tls.js";
import { type ChildExit, type ChildServer, exitText } from "./child.js";
import { LocalCluster, type LocalClusterOptions } from "./local_cluster.js";
import { settle } from "./settle.js";
import type { UpInfo } from "./up_info.js";

export type UpOptions = Omit<LocalClusterOptions, "config" | "portRetry">;

/** Output for the terminal. */
export interface UpOutput {
  /** Called for each line that a member writes. */
  onLine(name: string, line: string): void;
  /** Called for messages of `up` itself. */
  onNotice(text: string): void;
  onReady(info: UpInfo, seconds: number): void;
}

/** Milliseconds in addition to the longest stop of a store: PD stops after the stores. */
const STOP_EXTRA_MS = 20_000;

/**
 * Runs a cluster until a signal. Before it is ready, the end of any member ends the whole cluster.
 * Afterwards the death of a store is reported and the others continue, as in a cluster of hosts;
 * without PD, or without any store, the process fails. Throws TikvError if it cannot start.
 */
export async function runUp(
  config: Loaded<"start">,
  options: UpOptions,
  run: RunOptions,
  output: UpOutput,
): Promise<void> {
  const env = openUp(config, run);
  const exits = new MemberExits(env, output);
  const cluster = new LocalCluster(
    { ...options, config, portRetry: run.portRetry },
    { onDeath: (child, exit) => exits.handle(child, exit, cluster), onLine: output.onLine },
  );
  env.shutdown.add("members", async () => {
    if (!(await cluster.stop())) throw new Error("a member did not stop cleanly");
  });
  await announceUp(env, output, async () => {
    closeClusterOnce(options.dataDir, env.logger);
    const starting = cluster.start().then(() => settleUp(upInfo(cluster, options.dataDir), config, env, output));
    const info = await Promise.race([starting, exits.first]);
    exits.isReady = true;
    return info;
  });
}

/** Creates the environment of a process whose members are other processes. */
export function openUp(config: Loaded<"start">, run: RunOptions): Environment {
  if (run.readyFile !== undefined) clearReadyFile(run.readyFile);
  const { values } = config;
  const redactKeys = values["security.redact-info-log"];
  const graceMs = values["server.graceful-shutdown-timeout"] + STOP_EXTRA_MS;
  const log = { ...logOptions(values), filename: "", level: "warn" } as const;
  return openEnvironment({ log, redactKeys, graceMs }, run);
}

/** Waits until the cluster of `info`, whose members have started, may be called ready: see `settle`. */
export function settleUp(info: UpInfo, config: Loaded<"start">, env: Environment, output: UpOutput): Promise<UpInfo> {
  const tls = openTls(config.values, env.logger)?.client;
  return settle(info, { tls, signal: env.signal, onNotice: output.onNotice });
}

/** Runs `start` and announces its result. If it fails, stops what was started, then throws. */
export async function announceUp(env: Environment, output: UpOutput, start: () => Promise<UpInfo>): Promise<void> {
  let info: UpInfo;
  try {
    info = await start();
  } catch (error) {
    logAssertion(env.logger, error);
    if (env.shutdown.isRunning) return;
    await env.shutdown.run();
    throw error;
  }
  if (env.shutdown.isRunning) return;
  const { readyFile } = env.options;
  if (readyFile !== undefined) writeReadyFile(readyFile, info);
  output.onReady(info, performance.now() / 1000);
}

/**
 * Handles members that end unexpectedly: reports them, and ends the whole cluster if it can no
 * longer serve.
 */
class MemberExits {
  /** Rejects when a member ends before the cluster is ready. */
  readonly first: Promise<never>;
  isReady = false;
  private readonly env: Environment;
  private readonly output: UpOutput;
  private reject: (error: unknown) => void = () => undefined;

  constructor(env: Environment, output: UpOutput) {
    this.env = env;
    this.output = output;
    this.first = new Promise((_, reject) => {
      this.reject = reject;
    });
    this.first.catch(reportedElsewhere);
  }

  handle(child: ChildServer, exit: ChildExit, cluster: LocalCluster): void {
    if (this.env.shutdown.isRunning) return;
    if (!this.isReady) {
      // `cluster.start` goes on without a store that was removed earlier.
      const isLeftOut = child.wasRemoved && cluster.stores.every((store) => store.child !== child);
      if (!isLeftOut) this.reject(child.startError(exit));
      return;
    }
    const last = child.lastLines.map((line) => `\n  ${line}`).join("");
    this.output.onNotice(`${child.name} (pid ${child.pid}) ended with ${exitText(exit)}${last}`);
    const hasPd = cluster.pds.some((pd) => pd.child.exit === undefined);
    if (!hasPd || child.name === ETCD_NAME) void this.end("PD has exited, so the cluster was stopped");
    else if (cluster.stores.every((store) => store.child.exit !== undefined)) {
      void this.end("no store is left, so the cluster was stopped");
    }
  }

  private async end(why: string): Promise<void> {
    await this.env.shutdown.run();
    this.env.options.onFatal(new TikvError("RUTILE:Start:Child", why));
  }
}

function upInfo(cluster: LocalCluster, dataDir: string): UpInfo {
  const first = cluster.stores[0] as LocalCluster["stores"][number];
  const pds = cluster.pds.map(({ address, child: { name, pid } }) => ({ name, pid, pd: address }));
  return {
    ...first.ready,
    ...(pds.length > 1 && { pds }),
    pd: cluster.pdAddress,
    data_dir: dataDir === "" ? "" : resolve(dataDir),
    test_api: null,
    stores: cluster.stores.map(({ child, dataDir: own, name, ready }) => ({
      name,
      pid: child.pid,
      store: ready.store as string,
      status: ready.status,
      data_dir: own,
    })),
  };
}
