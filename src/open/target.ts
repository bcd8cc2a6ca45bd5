/** The arguments of open(): its options, and whether its target names a cluster or a directory. */
import { statSync } from "node:fs";
import { fileURLToPath } from "node:url";
import {
  hasClusterSecret,
  insideQuotes,
  invalidValueText,
  looksLikeAddresses,
  looksUnexpanded,
  UNEXPANDED_TEXT,
} from "../base/index.js";
import type { ConnectOptions, ConnectTarget } from "../client/index.js";
import { invalidArgument, parseTarget } from "../client/internal.js";

/**
 * A directory, ":memory:", or a cluster. A cluster is given as "rutile://SECRET@host:2379", "host:2379", or a list of
 * addresses.
 */
export type OpenTarget = string | URL | readonly string[];

export interface OpenOptions extends Omit<ConnectOptions, "pdEndpoints" | "cf"> {
  /**
   * Settings from the config file, such as `{ "gc.life-time": "1h" }`, for a directory or ":memory:". A cluster has its
   * own configuration, and ignores this option, but refuses the settings of a continuous backup.
   * @default none
   */
  readonly config?: Readonly<Record<string, string | number | boolean | readonly string[]>> | undefined;
  /**
   * If another process has the directory open, this process becomes a client of that process, and takes over the
   * directory when that process closes it or dies. The other process needs no option. This option is ignored for a
   * cluster and for ":memory:".
   * @default false
   */
  readonly shared?: boolean | undefined;
  /**
   * Makes writes and locks throw ReadOnly. A directory must contain a store, and may be on a read-only file system,
   * because nothing in it is modified. Other readers can also open the directory, but a writer can open it only if this
   * client is `shared`.
   * @default false
   */
  readonly readOnly?: boolean | undefined;
  /**
   * If false, opening a directory that contains no store throws NoStore and leaves the directory unchanged. This option
   * is ignored for a cluster and for ":memory:".
   * @default true
   */
  readonly createIfMissing?: boolean | undefined;
  /**
   * For tests on ":memory:": a function that returns the store's time, in ms since 1970. Expiries, delayed jobs and
   * schedules follow this clock immediately. Timeouts still use the real time.
   * @default the real time
   */
  readonly clock?: (() => number) | undefined;
}

export type Place =
  | { readonly cluster: ConnectTarget }
  /** `isDoubtful`: the target looks like something else, and counts as a path only because that directory exists. */
  | { readonly path: string; readonly isDoubtful?: true };

export const IN_MEMORY = ":memory:";

const SCHEME = /^\s*[a-z][a-z0-9+.-]+:\/\//i;
const HALF_SCHEME = /^\s*rutile(:|\/\/)/i;
/** Matches addresses with ports. A directory with such a name must be written with "./", even if it exists. */
const ADDRESSES = /^[^/\\]+:\d+\/?[\s,]*$/;
const EXPECTED = `a directory, "${IN_MEMORY}" or "rutile://host:2379"`;
const FOR_DIRECTORY = ". For a directory of that name, write ./ before it";

/** Returns what a target names. Throws InvalidArgument. */
export function placeOf(target: OpenTarget): Place {
  if (Array.isArray(target)) return { cluster: target };
  const text: unknown = target instanceof URL ? target.href : target;
  // With one slash too few, an address would silently become a new, empty directory.
  const isMistyped = typeof text === "string" && /^\s*(rutile:(?!\/\/|\d)|:memory(?!:$))/i.test(text);
  if (typeof text !== "string" || text.trim() === "" || text.includes("\0") || isMistyped) {
    throw invalidArgument(invalidValueText("the target", text, EXPECTED));
  }
  if (/^file:\/\//i.test(text)) return { path: pathOf(text) };
  if (SCHEME.test(text) || ADDRESSES.test(text) || hasClusterSecret(text)) return clusterAt(text);
  const isAddresses = looksLikeAddresses(text);
  const isMisspelt =
    HALF_SCHEME.test(text) || insideQuotes(text) !== undefined || text.trim().toLowerCase() === IN_MEMORY;
  if (text === IN_MEMORY || !(isAddresses || isMisspelt || looksUnexpanded(text))) return { path: text };
  if (isDirectory(text)) return { path: text, isDoubtful: true };
  if (looksUnexpanded(text)) throw invalidArgument(`the target: ${UNEXPANDED_TEXT}`);
  if (isAddresses) return clusterAt(text);
  const expected = `${EXPECTED}, spelled exactly so and without quotes inside the string${FOR_DIRECTORY}`;
  throw invalidArgument(invalidValueText("the target", text, expected));
}

function clusterAt(text: string): Place {
  parseTarget(text, hasClusterSecret(text) ? "" : FOR_DIRECTORY);
  return { cluster: text };
}

function isDirectory(path: string): boolean {
  try {
    return statSync(path).isDirectory();
  } catch {
    // This includes a name that is too long, or that the file system does not allow.
    return false;
  }
}

/** Returns the path of a file URL. Throws InvalidArgument. */
export function pathOf(url: string): string {
  try {
    return fileURLToPath(url);
  } catch {
    throw invalidArgument(invalidValueText("the target", url, "the URL of a local directory"));
  }
}
