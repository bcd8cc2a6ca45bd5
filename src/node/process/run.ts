/**
 * Runs one role in its own process, for `rutile store` and `rutile pd`, and what `rutile start`
 * shares with them.
 */
import { resolve } from "node:path";
import { type Loaded, type LogOptions, logOptions } from "../../base/config/index.js";
import { logAssertion } from "../../base/index.js";
import { speedHint } from "../../engine/index.js";
import { checkDemands } from "../demands.js";
import { PD_GRACE_MS, startHostNode } from "../host_node.js";
import { checkPdDir, checkStoreDir, dataState, refuseUnfinishedMember } from "../layout.js";
import type { PdNode } from "../pd_node.js";
import { warnOfNoRestore } from "../restore/before_start.js";
import { startTikvNode, type TikvNode } from "../tikv_node.js";
import { shownTls } from "../tls.js";
import { type Environment, openEnvironment, type ProcessEnvironment, type RunOptions } from "./environment.js";
import { giveBackFreeMemory } from "./free_memory.js";
import { clearReadyFile, type ReadyInfo, writeReadyFile } from "./ready_file.js";
import { isRemoval, leave } from "./removal.js";
import { refuseLostSecurity, rememberSecurity } from "./secure_dirs.js";

/** Creates the environment of a process and removes the ready file of an earlier one. */
export function openRun(
  config: Loaded<"start" | "store" | "pd">,
  log: LogOptions,
  graceMs: number,
  run: RunOptions,
): ProcessEnvironment {
  if (run.readyFile !== undefined) clearReadyFile(run.readyFile);
  const redactKeys = config.values["security.redact-info-log"];
  return openEnvironment({ log, redactKeys, graceMs }, run);
}

/**
 * Runs `start` and announces its result once requests are served: in the ready file, to the command
 * line, and in the log. A signal during the start is no failure: the running stop ends the process.
 */
export async function startAndAnnounce(env: Environment, start: () => Promise<ReadyInfo>): Promise<void> {
  let info: ReadyInfo;
  try {
    info = await start();
  } catch (error) {
    logAssertion(env.logger, error);
    if (env.shutdown.isRunning) return;
    throw error;
  }
  if (info.store !== null) giveBackFreeMemory();
  if (!env.shutdown.isRunning) announce(info, env);
}

/** Writes the ready file, the block for the terminal, and a line of the log. */
export function announce(info: ReadyInfo, env: Environment): void {
  const { readyFile, onReady } = env.options;
  if (readyFile !== undefined) writeReadyFile(readyFile, info);
  const seconds = performance.now() / 1000;
  onReady(info, seconds);
  env.logger.info(info.not_ready === undefined ? "ready" : "runs, but is not ready", {
    ...info,
    seconds: Number(seconds.toFixed(3)),
  });
}

/** Returns what the ready file says about PD. */
export function pdInfo({ address, advertisedAddress }: PdNode): Pick<ReadyInfo, "pd" | "advertised_pd"> {
  return {
    pd: address,
    ...(advertisedAddress !== address && { advertised_pd: advertisedAddress }),
  };
}

/** Returns what the ready file says about a store; `dataDir` is empty in memory. */
export function storeInfo(store: TikvNode, dataDir: string): Omit<ReadyInfo, "pd"> {
  const hint = speedHint(store.engine);
  return {
    store: store.address,
    status: store.statusAddress,
    listen: store.listenAddress,
    data_dir: dataDir === "" ? "" : resolve(dataDir),
    engine: store.engine,
    ...(hint !== undefined && { hint }),
    ...(store.keyMode !== "V1" && { key_mode: store.keyMode }),
    ...(store.warning !== undefined && { warning: store.warning }),
  };
}

/** Returns what the ready file says in place of `storeInfo` if PD runs alone. */
export function noStoreInfo({ engine }: PdNode, dataDir: string): Omit<ReadyInfo, "pd"> {
  const shown = dataDir === "" ? "" : resolve(dataDir);
  return { store: null, status: null, listen: null, data_dir: shown, engine };
}

/** Runs a store until a signal or its removal from the cluster. Throws TikvError when it cannot start. */
export async function runStore(config: Loaded<"store">, run: RunOptions): Promise<void> {
  const { given, values } = config;
  const graceMs = values["server.graceful-shutdown-timeout"];
  const env = openRun(config, logOptions(values), graceMs, run);
  const inMemory = run.memory || values["engine.binding"] === "memory";
  const dataDir = inMemory ? "" : values["storage.data-dir"];
  refuseUnfinishedMember(dataDir);
  refuseLostSecurity(config, [dataDir]);
  if (dataDir !== "") checkStoreDir(dataDir);
  checkDemands(config.unmet, { store: dataState("store", dataDir) }, env.logger);
  const pdEndpoints = values["pd.endpoints"];
  const fatal = (error: unknown): void => {
    if (isRemoval(error)) void leave(env, error);
    else env.fatal(error);
  };
  try {
    await startAndAnnounce(env, async () => {
      const store = await startTikvNode({ config: values, given, dataDir, pdEndpoints }, { ...env, fatal });
      rememberSecurity(config, [dataDir], env.logger);
      return { pd: null, ...storeInfo(store, dataDir), ...shownTls(values) };
    });
  } catch (error) {
    if (!isRemoval(error)) throw error;
    await leave(env, error);
  }
}

/** Runs PD until a signal. Throws TikvError when it cannot start. */
export async function runPd(config: Loaded<"pd">, run: RunOptions): Promise<void> {
  const { values } = config;
  const env = openRun(config, logOptions(values), PD_GRACE_MS, run);
  const inMemory = run.memory || values["engine.binding"] === "memory";
  // Beside an etcd, only a directory that was named is this PD's own: all PDs that are started in one
  // folder would share the default.
  const hasNone = values["etcd.endpoints"].length > 0 && !config.given.has("data-dir");
  const dataDir = inMemory || hasNone ? "" : values["data-dir"];
  refuseUnfinishedMember(dataDir);
  refuseLostSecurity(config, [dataDir]);
  warnOfNoRestore(values, "PD runs apart from its stores", env.logger);
  if (dataDir !== "" && values["etcd.endpoints"].length === 0) checkPdDir(dataDir);
  // Without a directory, nothing tells a first start from a restart, which must not fail.
  checkDemands(config.unmet, { pd: hasNone ? "existing" : dataState("pd", dataDir) }, env.logger);
  await startAndAnnounce(env, async () => {
    const role = { dir: dataDir, flag: "--client-urls", joinsByFlag: run.joinsByFlag === true };
    const { pd, startBackup } = await startHostNode(config, role, env);
    startBackup(PD_GRACE_MS);
    rememberSecurity(config, [dataDir], env.logger);
    return {
      ...pdInfo(pd),
      ...noStoreInfo(pd, values["etcd.endpoints"].length > 0 ? "" : dataDir),
      ...shownTls(values),
    };
  });
}
