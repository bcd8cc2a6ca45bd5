/**
 * PD and a store inside a program that has called open() with a path. They are those of `rutile start`,
 * on the same directory, but they have no port and leave the process alone: no signal handlers, no
 * output, no exit.
 */

import { once, setMaxListeners } from "node:events";
import { join } from "node:path";
import { type Loaded, startDirs } from "../base/config/index.js";
import { assert, type Logger, TikvError } from "../base/index.js";
import { startAwakeTimer } from "../base/timers/index.js";
import { DirectoryPathGuard, type ReadOnlyOptions } from "../engine/index.js";
import { type LinkedPd, onlyStoreAt, startLinkedPd } from "../pd/index.js";
import { PdClient } from "../pd_client/index.js";
import { LINK_ENDPOINTS, LinkServer, type Pipe } from "../rpc/link/index.js";
import { newPortlessAddresses } from "../rpc/tls/index.js";
import { storeRoutes } from "../store/server/index.js";
import { continuousBackupOf, NO_BACKUP, type NodeBackup } from "./continuous_backup/start.js";
import type { ContinuousBackup } from "./continuous_backup/supervisor.js";
import { type NodeIpc, openNodeIpc } from "./ipc_server.js";
import {
  IN_MEMORY,
  lacksData,
  lostStoreError,
  type NodeDirs,
  nodeDirs,
  refuseExtraStores,
  refuseHost,
  refuseLostPd,
} from "./layout.js";
import type { RootLogger } from "./log/logger.js";
import { withoutKeys } from "./log/redaction.js";
import { OldLocks } from "./old_locks.js";
import { type PdNodeOptions, startPdNode } from "./pd_node.js";
import { closeClusterOnce } from "./private_dirs.js";
import { type Environment, memberEnvironment } from "./process/environment.js";
import { giveBackNearLimit } from "./process/free_memory.js";
import { type Duties, OverdueDuties } from "./process/overdue_duties.js";
import { refuseUnfinished } from "./restore/mark.js";
import { forProgram, invalid } from "./thread/program.js";
import { ENGINE_DIR, startTikvNode, type TikvNode } from "./tikv_node.js";

export interface EmbeddedNode extends NodeIpc {
  /** It has no port, and works in this thread and behind the IPC server. */
  readonly pdAddress: string;
  readonly engine: TikvNode["engine"];
  readonly keyMode: TikvNode["keyMode"];
  readonly engineWarning: TikvNode["engineWarning"];
  /** Fires with the cause when the node has failed, as after an error of the disk. It stops then. */
  readonly failed: AbortSignal;
  /** Fails the node if its directory was removed, moved or replaced; else its next sync would. */
  checkPlace(): void;
  /** Serves the client at the other end of a pipe, until one of them closes. */
  serve(pipe: Pipe): void;
  /** Present with a continuous backup. Gives it the time of a stop, and returns whether it has all commits. */
  readonly catchUp: (() => Promise<boolean>) | undefined;
  /** Resolves when the directory is free again. Idempotent. */
  stop(): Promise<void>;
}

export interface EmbeddedHooks {
  /** Whoever aborts it fails the node. */
  readonly failure?: AbortController;
  /**
   * Called when a program wants the directory. With it, the node is a tool's: it takes no guests, and its starter
   * decides whether it may open an unfinished restore.
   */
  readonly makeWay?: (() => void) | undefined;
  /** With it, nothing in the directory changes, and no other process finds the node. Its clients must not write. */
  readonly isReadOnly?: boolean;
  /** The wall clock of a test. Timestamps follow it to the millisecond, and stand still with it. */
  readonly nowMs?: (() => number) | undefined;
  /** Where PD and the store lie, if not as the directory says. */
  readonly dirs?: NodeDirs;
  /** Runs before anything is opened, and outside the time limit of the start. Resolves with whether it has waited. */
  readonly beforeStart?: ((dirs: NodeDirs, env: Environment) => Promise<boolean>) | undefined;
}

/**
 * Starts a node on `dir`; "" is in memory. Throws TikvError, and then nothing stays open.
 */
export async function startEmbedded(
  dir: string,
  config: Loaded<"start">,
  programLogger: Logger,
  { beforeStart, dirs: given, failure = new AbortController(), isReadOnly, makeWay, nowMs }: EmbeddedHooks = {},
): Promise<EmbeddedNode> {
  const logger = config.values["security.redact-info-log"] ? withoutKeys(programLogger) : programLogger;
  // Each client listens.
  setMaxListeners(0, failure.signal);
  const graceMs = config.values["server.graceful-shutdown-timeout"];
  const real = memberEnvironment(rootOver(logger), graceMs, (error) => failure.abort(error));
  const env = nowMs ? { ...real, clock: { ...real.clock, nowMs, isOfTest: true } } : real;
  failure.signal.addEventListener("abort", () => {
    logger.error("the embedded store has failed and is stopping", { dir }, failure.signal.reason);
    void env.shutdown.run();
  });
  let backup: ContinuousBackup | undefined;
  let overdue: OverdueDuties | undefined;
  const stop = async (): Promise<void> => {
    // Not a step of the shutdown, at whose start the IPC server closes.
    await backup?.stop(failure.signal.aborted ? 0 : graceMs);
    await overdue?.runBeforeClose();
    await env.shutdown.run();
  };
  let hasWaited = false;
  try {
    const isInMemory = dir === "" || config.values["engine.binding"] === "memory";
    // The part that has failed may never end its start.
    const failed = once(failure.signal, "abort").then(() => Promise.reject(failure.signal.reason));
    const start = async (): ReturnType<typeof startRoles> => {
      const dirs = isInMemory ? IN_MEMORY : (given ?? nodeDirs(startDirs(config, dir)));
      // A tool would have to scan all keys for the backup in each command, so it leaves its changes to the next start.
      const wanted = isReadOnly || makeWay !== undefined ? NO_BACKUP : continuousBackupOf(config, dirs.pd, env);
      backup = wanted.runner;
      hasWaited = (await beforeStart?.(dirs, env)) === true;
      return startRoles(dirs, config, env, {
        backup: wanted,
        makeWay,
        readOnly: isReadOnly ? { onWanted: makeWay } : undefined,
      });
    };
    const { duties, ...started } = await Promise.race([start(), failed]);
    if (!isInMemory && !isReadOnly && makeWay === undefined) overdue = new OverdueDuties(duties, env);
    // The barrier of a continuous backup may have expired, so GC waits until that has caught up.
    if (backup === undefined) overdue?.runSoon();
    giveBackNearLimit(env.signal);
    const catchUp = backup?.catchUp.bind(backup, graceMs);
    return { ...started, failed: failure.signal, catchUp, stop };
  } catch (error) {
    // Assertions: `forProgram` returns it as it is.
    await stop();
    throw forProgram(failure.signal.reason ?? error, dir, hasWaited);
  }
}

/**
 * Programs often end without `close()`, and the next start waits for the rest of the window. A narrower one would make
 * calls wait for ordinary syncs, because a save has a quarter of the window.
 */
const TSO_WINDOW_MS = 1000;

interface Roles {
  readonly backup: NodeBackup;
  readonly makeWay: EmbeddedHooks["makeWay"];
  readonly readOnly: ReadOnlyOptions | undefined;
}

async function startRoles(
  dirs: NodeDirs,
  config: Loaded<"start">,
  env: Environment,
  { backup, makeWay, readOnly }: Roles,
): Promise<Omit<EmbeddedNode, "catchUp" | "failed" | "stop"> & { readonly duties: Duties }> {
  const dir = dirs.base;
  refuseHost(dirs.pd);
  if (readOnly) refuseUnfinished(dir);
  refuseLostPd(dirs);
  const addresses = newPortlessAddresses();
  // These win over the program's config; docs/reference/configuration.md says so.
  const values = {
    ...config.values,
    "client-urls": [addresses.pd],
    "server.addr": addresses.store,
    "server.status-addr": addresses.status,
    // A client on a local socket that answers no ping is busy, not gone.
    "server.grpc-keepalive-time": Number.POSITIVE_INFINITY,
    // Only our own client reaches this store, and that sets barriers.
    "gc.max-wait-time": 0,
    // Only followers and SQL nodes need these promises.
    "resolved-ts.enable": false,
    ...(!config.given.has("tso-save-interval") && { "tso-save-interval": TSO_WINDOW_MS }),
  };
  env.metrics.audience.isPresent = false;
  env.metrics.onCollect(() => {
    env.metrics.audience.isPresent = true;
  });
  const links = new LinkServer();
  env.shutdown.add("links", async () => links.close());
  let started: TikvNode | undefined;
  const { pd, runDueGc } = await startOwnPd(values, dirs.pd, links, env, {
    backup,
    readOnly,
    given: config.given,
    isTool: makeWay !== undefined,
    storeDueTs: () => started?.gcDueTs(),
    onSlowSave: () => started?.suspectDisk(),
  });
  if (makeWay === undefined || readOnly) refuseUnfinished(dir);
  if (dir !== "") await checkStores(dirs, links, readOnly !== undefined);
  if (!readOnly) closeClusterOnce(dir, env.logger);
  await backup.keep?.();
  let limit: ReturnType<typeof limitStart> | undefined;
  const store = await startTikvNode(
    {
      ...{ config: values, given: config.given, dataDir: dirs.store, pdEndpoints: [pd.address] },
      readOnly,
      ownTso: pd,
      openPd: (options) => {
        limit = limitStart(env);
        return new PdClient({ ...options, link: links.connect() });
      },
      serve: ({ recallMarks, storage }, budget, kernels) => {
        const deps = { ...env, budget, kernels, storage, recallMarks, timestamps: pd.timestamps };
        const withdraw = links.add(storeRoutes(deps));
        env.shutdown.add("routes of the store", async () => withdraw());
      },
    },
    env,
  ).finally(() => limit?.stop());
  started = store;
  if (store.warning !== undefined && !readOnly) env.logger.warn(store.warning);
  const engineDirs = dir === "" ? [] : [dirs.pd, join(dirs.store, ENGINE_DIR)];
  const places = engineDirs.map((path) => new DirectoryPathGuard(path));
  const checkPlace = (): void => {
    const loss = places.map((place) => place.loss()).find((error) => error !== undefined);
    if (loss !== undefined) env.fatal(loss);
  };
  const { engine, engineWarning, keyMode } = store;
  const node = { engine, engineWarning, keyMode, checkPlace, serve: (pipe: Pipe) => links.serve(pipe) };
  const listen = async (): Promise<void> => {
    // A continuous backup visits too, and reads no metrics.
    if (backup.runner === undefined) env.metrics.audience.isPresent = true;
    await Promise.all([pd.listen(), store.listen()]);
  };
  const oldLocks = new OldLocks(links, store.keyMode, env);
  // Before the IPC server opens: no new transaction may be taken for an old one.
  if (dir !== "") await oldLocks.resolve(() => true);
  const serve = (pipe: Pipe): void => links.serve(oldLocks.following(pipe));
  const served = { ...node, dir: readOnly ? "" : dir, backupId: backup.id, addresses, makeWay, listen, serve };
  const ipcServer = await openNodeIpc(served, env);
  backup.runner?.start({
    leads: () => !env.signal.aborted,
    isAlone: () => true,
    source: async () => ({ ipcTarget: await ipcServer.pass() }),
  });
  const duties = { advanceSafePoint: runDueGc, runPasses: store.runDuePasses };
  return { ...node, ...ipcServer, duties, pdAddress: addresses.pd };
}

/** Counts from when the engines are open, which takes as long as their logs are. */
const START_MAX_SECONDS = 120;

/** A server waits for its PD without end, because somebody may bring that back. Here nobody would. */
function limitStart({ fatal }: Environment): { stop(): void } {
  const text = `the store did not start within ${START_MAX_SECONDS} s; set the log option to see the cause`;
  return startAwakeTimer(() => fatal(new TikvError("RUTILE:Client:Timeout", text)), START_MAX_SECONDS * 1000);
}

async function startOwnPd(
  values: Loaded<"start">["values"],
  dir: string,
  links: LinkServer,
  env: Environment,
  roles: Omit<Roles, "makeWay"> & Required<Pick<PdNodeOptions, "given" | "isTool" | "onSlowSave" | "storeDueTs">>,
): Promise<{ readonly pd: LinkedPd; runDueGc(): Promise<void> }> {
  const toStore = onlyStoreAt(values["server.addr"], links.connect());
  let pd: Promise<LinkedPd> | undefined;
  const { runDueGc } = await startPdNode(values, dir, "the path", env, {
    start: (options, deps) => (pd = startLinkedPd(options, { ...deps, ...toStore }, links)),
    connect: () => links.connect(),
    ...roles,
  });
  assert(pd !== undefined, "an embedded PD keeps its own data");
  return { pd: await pd, runDueGc };
}

function openUrlAdvice(command: string): string {
  return `serve it with ${command}, and open "rutile://127.0.0.1:2379"`;
}

/** Refuses a cluster whose stores are not just the directory's own: calls would wait for the others for ever. */
async function checkStores({ base, store }: NodeDirs, links: LinkServer, isReadOnly: boolean): Promise<void> {
  refuseExtraStores(base);
  const pd = new PdClient({ endpoints: LINK_ENDPOINTS, link: links.connect() });
  // A PD without a cluster refuses the question.
  const reply = await pd.getAllStores().finally(() => pd.close());
  const count = reply.ok ? reply.value.filter(({ removed }) => !removed).length : 0;
  if (count > 1) {
    const what = `the cluster of ${base} has stores in other directories, but opening a path starts only one store`;
    throw invalid(`${what}; ${openUrlAdvice("the commands that made it, such as rutile up")}`);
  }
  if (!lacksData("store", store)) return;
  if (count === 1) throw lostStoreError(store, openUrlAdvice("the commands that made it"));
  // A first start that was killed may have left a PD without a store.
  const text = `${base} holds PD's data but no store to read; open it once without readOnly`;
  if (isReadOnly) throw new TikvError("RUTILE:Client:NoStore", text);
}

/** The level and the file of the log belong to the program. */
function rootOver(logger: Logger): RootLogger {
  return {
    debug: (...line) => logger.debug(...line),
    info: (...line) => logger.info(...line),
    warn: (...line) => logger.warn(...line),
    error: (...line) => logger.error(...line),
    child: (fields) => logger.child(fields),
    setLevel: () => undefined,
    reopen: () => undefined,
  };
}
