/** Reads what open() is given: whether it names a cluster or a directory, and with which options. */
import { fileURLToPath } from "node:url";
import { invalidValueText } from "../base/index.js";
import type { ConnectOptions, ConnectTarget } from "../client/index.js";
import { invalidArgument } from "../client/internal.js";

/** A directory, ":memory:", or a cluster: "rutile://host:2379", "host:2379", or a list of those. */
export type OpenTarget = string | URL | readonly string[];

export interface OpenOptions extends Omit<ConnectOptions, "pdEndpoints" | "cf" | "atomic"> {
  /**
   * For a directory and ":memory:": keys of the configuration file, such as
   * `{ "gc.life-time": "1h" }`. A cluster has its own configuration, and ignores this one.
   * @default none
   */
  readonly config?: Readonly<Record<string, string | number | boolean | readonly string[]>>;
  /**
   * For a directory: if another process has it open, become a client of that process, and take the
   * directory over when it closes or dies. A cluster and ":memory:" ignore it.
   * @default false
   */
  readonly shared?: boolean;
}

export type Place = { readonly cluster: ConnectTarget } | { readonly path: string };

export const IN_MEMORY = ":memory:";

const SCHEME = /^\s*[a-z][a-z0-9+.-]+:\/\//i;
/** Addresses with their ports. A directory of such a name needs "./" before it. */
const ADDRESSES = /^[^/\\]+:\d+\/?[\s,]*$/;
const EXPECTED = `a directory, "${IN_MEMORY}" or "rutile://host:2379"`;

/** Returns what a target names. Throws InvalidArgument. */
export function placeOf(target: OpenTarget): Place {
  if (Array.isArray(target)) return { cluster: target };
  const text: unknown = target instanceof URL ? target.href : target;
  // With one slash too few, an address would silently become a new, empty directory.
  const isMistyped =
    typeof text === "string" && /^\s*(rutile:(?!\/\/|\d)|:memory(?!:$))/i.test(text);
  if (typeof text !== "string" || text.trim() === "" || text.includes("\0") || isMistyped) {
    throw invalidArgument(invalidValueText("the target", text, EXPECTED));
  }
  if (/^file:\/\//i.test(text)) return { path: pathOf(text) };
  return SCHEME.test(text) || ADDRESSES.test(text) ? { cluster: text } : { path: text };
}

/** Returns the path of a file URL. Throws InvalidArgument. */
export function pathOf(url: string): string {
  try {
    return fileURLToPath(url);
  } catch {
    throw invalidArgument(invalidValueText("the target", url, "the URL of a local directory"));
  }
}
