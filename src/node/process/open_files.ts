/** How the limit of open files is divided between the engines, connections and everything else. */
import { readFileSync } from "node:fs";
import { type Logger, TikvError } from "../../base/index.js";
import { OPEN_TABLES_MAX } from "../../engine/index.js";
import { PROCESS_CONNECTIONS } from "../../rpc/net/index.js";

/** Below this limit a store serves few clients, and opens table files more often. */
const OPEN_FILES_WANTED = 4096;
/** Below this limit nothing would be left for connections. */
const OPEN_FILES_MIN = 192;
/** PD's data is a few files. */
const PD_TABLES_MAX = 64;
/** For Node itself and its threads, logs, snapshots, compactions, and connections to other members. */
const RESERVE_MIN = 80;
const RESERVE_MAX = 1024;

export interface FileShares {
  /** Table files that the store's engine keeps open. */
  readonly storeTables: number;
  readonly pdTables: number;
  /** Accepted connections of all ports together. */
  readonly connections: number;
}

/** Returns the soft limit of open files; Infinity where the system has none or does not show it. */
function openFilesLimit(): number {
  if (process.platform === "win32") return Number.POSITIVE_INFINITY;
  let soft: unknown;
  try {
    soft = /^Max open files\s+(\d+)/m.exec(readFileSync("/proc/self/limits", "utf8"))?.[1];
  } catch {
    // macOS has no /proc. The report takes longer, so it comes second.
    const report = process.report.getReport() as {
      userLimits?: { open_files?: { soft: unknown } };
    };
    soft = report.userLimits?.open_files?.soft;
  }
  return Number(soft) || Number.POSITIVE_INFINITY;
}

/** Divides `limit` for a process that may run a store and PD. */
export function fileShares(limit = openFilesLimit()): FileShares {
  const storeTables = Math.min(OPEN_TABLES_MAX, Math.floor(limit / 4));
  const pdTables = Math.min(PD_TABLES_MAX, Math.floor(limit / 8));
  const reserve = Math.min(RESERVE_MAX, Math.max(RESERVE_MIN, Math.floor(limit / 8)));
  return { storeTables, pdTables, connections: limit - storeTables - pdTables - reserve };
}

/**
 * Bounds the connections of this process by its limit of open files, and warns when that is low. Throws
 * RUTILE:Net:Listen when it is too low to serve.
 */
export function limitConnections(logger: Logger): void {
  const limit = openFilesLimit();
  if (limit < OPEN_FILES_MIN) {
    const text =
      `this process may open ${limit} files, and needs at least ${OPEN_FILES_MIN}; ` +
      `raise the limit with ulimit -n ${OPEN_FILES_WANTED}, or with LimitNOFILE in a systemd unit`;
    throw new TikvError("RUTILE:Net:Listen", text);
  }
  const { connections } = fileShares(limit);
  PROCESS_CONNECTIONS.max = connections;
  if (limit >= OPEN_FILES_WANTED) return;
  const fields = { limit, wanted: OPEN_FILES_WANTED, connections };
  logger.warn("the open-file limit is low; raise it with ulimit -n", fields);
}
