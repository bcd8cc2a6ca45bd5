/** Reads what open() is given: whether it names a cluster or a directory, and with which options. */
import { statSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { insideQuotes, invalidValueText, looksLikeAddresses } from "../base/index.js";
import type { ConnectOptions, ConnectTarget } from "../client/index.js";
import { invalidArgument, parseTarget } from "../client/internal.js";

/** A directory, ":memory:", or a cluster: "rutile://host:2379", "host:2379", or a list of those. */
export type OpenTarget = string | URL | readonly string[];

export interface OpenOptions extends Omit<ConnectOptions, "pdEndpoints" | "cf" | "atomic"> {
  /**
   * For a directory and ":memory:": settings of the config file, such as
   * `{ "gc.life-time": "1h" }`. A cluster has its own configuration, and ignores this one.
   * @default none
   */
  readonly config?: Readonly<Record<string, string | number | boolean | readonly string[]>> | undefined;
  /**
   * For a directory: if another process has it open, become a client of that process, and take the
   * directory over when it closes or dies. That process needs no option. A cluster and ":memory:" ignore it.
   * @default false
   */
  readonly shared?: boolean | undefined;
  /**
   * Writes and locks throw ReadOnly. A directory must hold a store, and may lie on a read-only file system: no
   * byte of it changes. Other readers can open it too, but a writer only if this client is `shared`.
   * @default false
   */
  readonly readOnly?: boolean | undefined;
  /**
   * With false, a directory that holds no store throws NoStore, and stays as it is. A cluster and ":memory:"
   * ignore it.
   * @default true
   */
  readonly createIfMissing?: boolean | undefined;
  /**
   * For tests, on ":memory:": returns the store's time, in ms since 1970. Expiries, delayed jobs and schedules follow
   * it at once. Time-outs keep the real time.
   * @default the real time
   */
  readonly clock?: (() => number) | undefined;
}

export type Place =
  | { readonly cluster: ConnectTarget }
  /** `isDoubtful`: it is taken for a directory only because that exists. */
  | { readonly path: string; readonly isDoubtful?: true };

export const IN_MEMORY = ":memory:";

const SCHEME = /^\s*[a-z][a-z0-9+.-]+:\/\//i;
const HALF_SCHEME = /^\s*rutile(:|\/\/)/i;
/** Addresses with their ports. A directory of such a name needs "./" before it, even if it exists. */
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
  if (SCHEME.test(text) || ADDRESSES.test(text)) return clusterAt(text);
  const isAddresses = looksLikeAddresses(text);
  const isMisspelt =
    HALF_SCHEME.test(text) || insideQuotes(text) !== undefined || text.trim().toLowerCase() === IN_MEMORY;
  if (text === IN_MEMORY || !(isAddresses || isMisspelt)) return { path: text };
  if (isDirectory(text)) return { path: text, isDoubtful: true };
  if (isAddresses) return clusterAt(text);
  const expected = `${EXPECTED}, spelled so and without quotes in the text${FOR_DIRECTORY}`;
  throw invalidArgument(invalidValueText("the target", text, expected));
}

function clusterAt(text: string): Place {
  parseTarget(text, FOR_DIRECTORY);
  return { cluster: text };
}

function isDirectory(path: string): boolean {
  try {
    return statSync(path).isDirectory();
  } catch {
    // Also a name that is too long for a file, or that the system does not allow.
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
