/**
 * All in one: PD and a store in one process. They talk over loopback gRPC, as separate processes
 * would. They share only the environment (log, stop), and the timestamps of direct calls. Further stores are child
 * processes. Start reading here.
 */
import { resolve } from "node:path";
import { followMachine, hasOwnSecret, type Loaded, type LogOptions, logOptions } from "../base/config/index.js";
import { requireWebAssembly } from "../base/kernel/index.js";
import { sleep } from "../base/timers/index.js";
import { checkDemands } from "./demands.js";
import { startHostNode } from "./host_node.js";
import { wantsOthers } from "./host_options.js";
import { openServerIpc } from "./ipc_server.js";
import { joinedKeyMode, whyNotKeyMode } from "./key_mode.js";
import {
  dataState,
  extraStoresIn,
  hasHostFile,
  IN_MEMORY,
  lacksData,
  lostStoreError,
  type NodeDirs,
  nodeDirs,
  refuseLostPd,
} from "./layout.js";
import { checkJoin, planStores } from "./local/extra_plan.js";
import { ExtraStores } from "./local/extra_stores.js";
import { isOnlyStoreDown, missingMajority } from "./local/majority.js";
import { closeClusterOnce } from "./private_dirs.js";
import { whileLive } from "./process/early_ports.js";
import type { Environment, RunOptions } from "./process/environment.js";
import type { ReadyInfo } from "./process/ready_file.js";
import { startBesidePd } from "./process/removal.js";
import { announce, noStoreInfo, openRun, pdInfo, startAndAnnounce, storeInfo } from "./process/run.js";
import { refuseLostSecurity, rememberSecurity } from "./process/secure_dirs.js";
import { awaitRestore, restoreBeforeStart, warnOfNoRestore } from "./restore/before_start.js";
import { RESTORE_IF_EMPTY } from "./restore/keys.js";
import { hasMark, refuseUnfinished } from "./restore/mark.js";
import { startTikvNode, type TikvNode } from "./tikv_node.js";
import { shownTls } from "./tls.js";

const MAJORITY_POLL_MS = 1000;
const RESTORING = "the start waits for the restore of its directory";

/**
 * Returns the log options of `start`. Without a log file, log and result share the terminal, so
 * only warnings are logged.
 */
function quietLog(config: Loaded<"start">): LogOptions {
  const log = logOptions(config.values);
  const isQuiet = log.filename === "" && !config.given.has("log.level");
  return isQuiet ? { ...log, level: "warn" } : log;
}

/**
 * Runs PD and `storesCount` stores until a signal; by default, those that the directory has. Throws TikvError when it
 * cannot start.
 */
export async function runStart(
  config: Loaded<"start">,
  wanted: NodeDirs,
  run: RunOptions,
  storesCount?: number,
): Promise<void> {
  const log = quietLog(config);
  const graceMs = config.values["server.graceful-shutdown-timeout"];
  const env = openRun(config, log, graceMs, run);
  const inMemory = run.memory || config.values["engine.binding"] === "memory";
  const dirs = inMemory ? IN_MEMORY : nodeDirs(wanted);
  const plan = planStores(dirs, storesCount);
  const values = { ...followMachine(config.values, config.given), "log.level": log.level };
  const others = plan.length === 0 ? undefined : new ExtraStores(plan, { ...config, values }, env);
  let hasStore = false;
  let store: TikvNode | undefined;
  // Prometheus scrapes both ports, so each series is on one of them. Those of the process are on
  // the store's port while there is one.
  const hasTwoPorts = values["server.status-addr"] !== "";
  // As in processes of their own, each role has its level of the log and finds only its lines in it.
  const roleEnv = (part: "pd" | "store"): Environment => {
    const showsProcess = (): boolean => part === "store" || !hasStore;
    const metrics = hasTwoPorts ? env.metrics.ofRole(showsProcess) : env.metrics;
    return { ...env, metrics, logger: env.logger.fork(), log: { ...env.log, part } };
  };
  const states = { pd: dataState("pd", dirs.pd), store: dataState("store", dirs.store) };
  refuseLostSecurity(config, [dirs.pd, dirs.store]);
  checkDemands(config.unmet, states, env.logger);
  await startAndAnnounce(env, async () => {
    // While PD opens its directory, Node might fail by itself, with a message that names no remedy.
    requireWebAssembly();
    const restore = (): Promise<void> => restoreIfSingle(dirs, config, env);
    const mayRestore = values[RESTORE_IF_EMPTY] || hasMark(dirs.base);
    await (mayRestore ? whileLive(values, env, RESTORING, restore) : restore());
    if (!isMember(dirs, config)) refuseLostPd(dirs);
    const { given } = config;
    const role = {
      ...{ dir: dirs.pd, flag: "--pd-addr", joinsByFlag: run.joinsByFlag === true },
      whyNotKeyMode: (mode: string) => whyNotKeyMode(mode, values, given),
      hasStore: () => hasStore,
      storeDueTs: () => (hasStore ? store?.gcDueTs() : undefined),
      onSlowSave: () => store?.suspectDisk(),
    };
    const { agent, ownTso, pd, startBackup } = await startHostNode({ ...config, values }, role, roleEnv("pd"));
    refuseUnfinished(dirs.base);
    // An empty store could get the data from nobody, and PD would still list it once the real one is back.
    const isSingle = states.pd === "existing" && extraStoresIn(dirs.base).length === 0 && !isMember(dirs, config);
    if (isSingle && lacksData("store", dirs.store) && (await isOnlyStoreDown(pd.advertisedAddress, pd.clientTls))) {
      throw lostStoreError(dirs.store, `start it first, beside rutile pd --data-dir ${dirs.pd}`);
    }
    // Otherwise `base` is the directory of the store, which closes that itself.
    if (dirs.base !== dirs.store) closeClusterOnce(dirs.base, env.logger);
    const pdEndpoints = [pd.advertisedAddress, ...(agent?.voterAddresses ?? [])];
    const inherited =
      dataState("store", dirs.store) === "new" ? await joinedKeyMode(values, given, agent?.keyMode, pd) : {};
    const options = {
      config: { ...values, ...inherited },
      given,
      dataDir: dirs.store,
      pdEndpoints,
      ownTso,
      others,
    };
    hasStore = true;
    // All stores stop at the same time, because each may need most of the grace period. PD outlives them.
    if (others !== undefined) env.shutdown.add("end of the extra stores", () => others.stop());
    store = await startBesidePd(
      roleEnv("store"),
      graceMs,
      (own) => startTikvNode(options, own),
      () => {
        hasStore = false;
        env.logger.warn(removalText(dirs, others));
      },
    );
    if (store !== undefined) agent?.setStore(store.address, store.keyMode);
    await checkJoin(plan, pd, store);
    if (others !== undefined) env.shutdown.add("extra stores", async () => others.beginStop());
    const othersTried = others?.start(pd, { pdEndpoints, first: store });
    // The lock of PD stands for the whole directory only if PD lies in it.
    const isWhole = dirs.base !== "" && resolve(dirs.pd) === resolve(dirs.base, "pd");
    if (isWhole) await openServerIpc(dirs.base, pd.advertisedAddress, hasOwnSecret(config), env);
    startBackup(graceMs);
    rememberSecurity(config, [dirs.pd, dirs.store], env.logger);
    const storePart =
      store === undefined
        ? { ...noStoreInfo(pd, dirs.base), warning: removalText(dirs, others) }
        : storeInfo(store, dirs.base);
    const own = { ...pdInfo(pd), ...storePart, ...shownTls(values) };
    const info = (): ReadyInfo => others?.addTo(own) ?? own;
    const findLack = async () => others?.whyDown() ?? missingMajority(pd.advertisedAddress, own.store, pd.clientTls);
    await othersTried;
    const lack = await findLack();
    if (lack === undefined) return info();
    // The announcement does not wait for the other stores: whoever starts them may be waiting for it.
    void announceLater(info, findLack, env);
    return { ...info(), not_ready: lack };
  });
}

function isMember({ pd }: NodeDirs, { values }: Loaded<"start">): boolean {
  return wantsOthers(values) || values["etcd.endpoints"].length > 0 || hasHostFile(pd);
}

/** A host of a cluster gets its data from the others, and never from a backup. */
async function restoreIfSingle(dirs: NodeDirs, config: Loaded<"start">, env: Environment): Promise<void> {
  if (isMember(dirs, config)) {
    warnOfNoRestore(config.values, "this host is a member of a cluster", env.logger);
    await awaitRestore(dirs.base, env);
  } else await restoreBeforeStart(dirs, config, env);
}

function removalText({ pd, store }: NodeDirs, others: ExtraStores | undefined): string {
  if (others !== undefined && others.count > 0) {
    const remedy = `--stores has no effect until you move ${store} away and restart, which adds an empty first store`;
    return `the first store of this host was removed from the cluster, and its other stores continue; ${remedy}`;
  }
  const text = "the store of this process was removed from the cluster, and PD continues alone";
  return pd === "" ? text : `${text}; rutile pd --data-dir ${pd} runs it too`;
}

/** Announces `info` once nothing lacks. */
async function announceLater(
  info: () => ReadyInfo,
  findLack: () => Promise<string | undefined>,
  env: Environment,
): Promise<void> {
  do await sleep(MAJORITY_POLL_MS);
  while (!env.shutdown.isRunning && (await findLack()) !== undefined);
  if (!env.shutdown.isRunning) announce(info(), env);
}
