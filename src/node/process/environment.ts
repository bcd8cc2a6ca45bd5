/**
 * What all roles of a process share: log, metrics, clock, the ordered stop, and the ways in which
 * the process ends. Created once, before any role.
 */

import type { LogOptions } from "../../base/config/index.js";
import { AssertionError, type Clock, Scrape } from "../../base/index.js";
import { REAL_CLOCK } from "../../base/timers/index.js";
import { addOwnAddress } from "../../rpc/tls/index.js";
import type { OwnLog } from "../diagnostics/tasks.js";
import { createLogger, type ProcessLogger, type RootLogger } from "../log/logger.js";
import { PromMetrics } from "../metrics/registry.js";
import { limitConnections } from "./open_files.js";
import type { ReadyInfo } from "./ready_file.js";
import { handleSignals, Shutdown } from "./shutdown.js";

/** What the command line sets besides configuration keys. */
export interface RunOptions {
  /** No disk: engines in memory. */
  readonly memory: boolean;
  readonly portRetry: boolean;
  readonly readyFile: string | undefined;
  /** Whether the end of standard input stops the process like SIGTERM: then its parent is gone. */
  readonly stopWithStdin: boolean;
  /** Whether a flag asks for other PDs. */
  readonly joinsByFlag?: boolean;
  /** Called once requests are served; `seconds` = time since the start of the process. */
  readonly onReady: (info: ReadyInfo, seconds: number) => void;
  /** Prints a failure in one line and exits 1; never returns. */
  readonly onFatal: (error: unknown) => never;
  /** Prints that PD has removed this store and exits 0; never returns. */
  readonly onRemoved: (removal: unknown) => never;
}

export interface Environment {
  readonly logger: RootLogger;
  /** Where its lines can be read again; absent if they go to the program that embeds it. */
  readonly log?: OwnLog;
  readonly clock: Clock;
  readonly metrics: PromMetrics;
  readonly shutdown: Shutdown;
  /** Aborted when the stop begins, which ends anything that the start waits for. */
  readonly signal: AbortSignal;
  readonly options: RunOptions;
  /**
   * Logs the error and ends the process with exit code 1, for an engine error, a refusal by PD, or
   * a bug.
   */
  fatal(error: unknown): void;
  /** Lets the process reach its own port `bound` when it connects to `advertised`. */
  addOwnAddress(advertised: string, bound: string): void;
}

/** The environment of a process that Rutile has to itself. */
export interface ProcessEnvironment extends Environment {
  readonly logger: ProcessLogger;
  readonly log: OwnLog;
}

/**
 * Creates the environment of a member that shares its process with others: it handles no signals
 * and has its own metrics.
 */
export function memberEnvironment(logger: RootLogger, graceMs: number, onFatal: (error: unknown) => void): Environment {
  const shutdown = new Shutdown(logger, graceMs);
  const { signal } = shutdown;
  const rethrow = (error: unknown): never => {
    throw error;
  };
  const options: RunOptions = {
    memory: false,
    portRetry: false,
    readyFile: undefined,
    stopWithStdin: false,
    onReady: () => undefined,
    onFatal: rethrow,
    onRemoved: rethrow,
  };
  const fatal = (error: unknown): void => {
    if (!shutdown.isRunning) onFatal(error);
  };
  const metrics = new PromMetrics();
  // The others in the process must take the way that this member advertises, with its faults.
  const addOwnAddress = (): void => undefined;
  return { logger, clock: REAL_CLOCK, metrics, shutdown, signal, options, fatal, addOwnAddress };
}

export interface EnvironmentOptions {
  readonly log: LogOptions;
  readonly redactKeys: boolean;
  /** How long a stop may take. */
  readonly graceMs: number;
}

/** Creates the environment and handles signals and uncaught errors of the process. */
export function openEnvironment(options: EnvironmentOptions, run: RunOptions): ProcessEnvironment {
  const logger = createLogger(options.log, REAL_CLOCK, options.redactKeys);
  const metrics = new PromMetrics();
  metrics.addProcessMetrics();
  const shutdown = new Shutdown(logger, options.graceMs);
  new Scrape(metrics, () => logger.linesDropped()).total(
    "rutile_log_lines_dropped_total",
    "Log lines that were lost, because their reader was too slow or their write failed.",
    (count) => count,
  );
  const stop = handleSignals(shutdown, logger);
  process.on("SIGHUP", () => logger.reopen());
  if (run.stopWithStdin) process.stdin.on("end", stop).resume();
  const fatal = (error: unknown): void => {
    // During the stop, errors are its consequence; the stop reports its own failures.
    if (shutdown.isRunning) {
      logger[error instanceof AssertionError ? "error" : "warn"]("error while stopping", {}, error);
      return;
    }
    logger.error("fatal error, exiting", {}, error);
    run.onFatal(error);
  };
  process.on("uncaughtException", fatal);
  process.on("unhandledRejection", fatal);
  limitConnections(logger);
  const { signal } = shutdown;
  const { filename, timestamps } = options.log;
  return {
    logger,
    log: { filename, timestamps, part: "all" },
    clock: REAL_CLOCK,
    metrics,
    shutdown,
    signal,
    options: run,
    fatal,
    addOwnAddress,
  };
}
