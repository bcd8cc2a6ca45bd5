/**
 * All in one: PD and a store in one process. They talk over loopback gRPC, as separate processes
 * would, and share only the environment (log, metrics, stop). Start reading here.
 */
import { type Loaded, type LogOptions, logOptions } from "../config/index.js";
import { requireWebAssembly } from "../kernel/index.js";
import { type PdNode, startPdNode } from "./pd_node.js";
import type { Environment, RunOptions } from "./process/environment.js";
import { failureOfStart } from "./process/removal.js";
import { openRun, pdInfo, startAndAnnounce, storeInfo } from "./process/run.js";
import { startTikvNode, type TikvNode } from "./tikv_node.js";
import { shownTls, warnOfOpenPorts } from "./tls.js";

/** Where `start` keeps its data. The directories of store and PD usually lie below `base`. */
export interface PlaygroundDirs {
  readonly base: string;
  readonly pd: string;
  readonly store: string;
}

/**
 * Returns the log options of `start`. Without a log file, log and result share the terminal, so
 * only warnings are logged.
 */
function quietLog(config: Loaded<"start">): LogOptions {
  const log = logOptions(config.values);
  const isQuiet = log.filename === "" && !config.given.has("log.level");
  return isQuiet ? { ...log, level: "warn" } : log;
}

/** Runs PD and a store until a signal. Throws TikvError when it cannot start. */
export async function runPlayground(
  config: Loaded<"start">,
  dirs: PlaygroundDirs,
  run: RunOptions,
): Promise<void> {
  const log = quietLog(config);
  const values = { ...config.values, "log.level": log.level };
  const env = openRun(config, log, values["server.graceful-shutdown-timeout"], run);
  // As in processes of their own, each role has its level of the log and finds only its lines in it.
  const roleEnv = (part: "pd" | "store"): Environment => {
    return { ...env, logger: env.logger.fork(), log: { ...env.log, part } };
  };
  const inMemory = run.memory || values["engine.binding"] === "memory";
  await startAndAnnounce(env, async () => {
    // While PD opens its directory, Node 22 would fail by itself, with a message that names no remedy.
    requireWebAssembly();
    const pd: PdNode = await startPdNode(
      values,
      inMemory ? "" : dirs.pd,
      "--pd-addr",
      roleEnv("pd"),
    );
    const dataDir = inMemory ? "" : dirs.store;
    const store: TikvNode = await startTikvNode(
      { config: values, given: config.given, dataDir, pdEndpoints: [pd.advertisedAddress] },
      { ...roleEnv("store"), fatal: (error) => env.fatal(failureOfStart(error, dirs.pd)) },
    ).catch((error: unknown) => Promise.reject(failureOfStart(error, dirs.pd)));
    warnOfOpenPorts(values, env.logger);
    return { ...pdInfo(pd), ...storeInfo(store, inMemory ? "" : dirs.base), ...shownTls(values) };
  });
}
