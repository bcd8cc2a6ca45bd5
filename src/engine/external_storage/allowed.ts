/**
 * The folders and endpoints that a store may touch. A request for a backup or a download names its
 * storage, so without these lists any caller could make a store write to any path and call any URL.
 */
import { realpath } from "node:fs/promises";
import { tmpdir } from "node:os";
import { basename, dirname, isAbsolute, join, relative, resolve, sep } from "node:path";
import { notAllowed } from "./errors.js";

/** In either list, it stands for what suits one machine. */
const AUTO = "auto";

export interface AllowedStorage {
  /** backup.allowed-folders. */
  readonly folders: readonly string[];
  /** backup.allowed-endpoints. */
  readonly endpoints: readonly string[];
  /**
   * Whether only this machine can reach the store. Otherwise "auto" allows nothing: callers may be
   * strangers, and stores on several hosts would each write into a folder of their own.
   */
  readonly isOneMachine: boolean;
}

const LOOPBACK_HOST = /^(localhost|\[::1\]|127(\.\d+){3})$/;

function covers(entry: string, { hostname, port, protocol }: URL): boolean {
  const allowed = new URL(entry.replace("*.", ""));
  if (allowed.protocol !== protocol || allowed.port !== port) return false;
  return entry.includes("*.") ? hostname.endsWith(`.${allowed.hostname}`) : hostname === allowed.hostname;
}

function listed(entries: readonly string[]): string {
  return entries.length === 0 ? "nothing" : entries.join(", ");
}

/** Throws unless a store may call this endpoint. */
export function checkEndpoint(endpoint: URL, { endpoints, isOneMachine }: AllowedStorage): void {
  const named = endpoints.filter((entry) => entry !== AUTO);
  const hasLoopback = isOneMachine && endpoints.includes(AUTO);
  if (hasLoopback && LOOPBACK_HOST.test(endpoint.hostname)) return;
  if (named.some((entry) => covers(entry, endpoint))) return;
  const allows = listed(hasLoopback ? ["loopback addresses", ...named] : named);
  throw notAllowed(
    `this store may not connect to ${endpoint.origin}: add it to ` +
      `backup.allowed-endpoints in the configuration of every store (it allows ${allows})`,
  );
}

/** Resolves the links in the part of a path that exists. */
async function realPathOf(path: string): Promise<string> {
  try {
    return await realpath(path);
  } catch {
    const parent = dirname(path);
    return parent === path ? path : join(await realPathOf(parent), basename(path));
  }
}

function foldersOf({ folders, isOneMachine }: AllowedStorage): readonly string[] {
  const named = folders.filter((folder) => folder !== AUTO).map((folder) => resolve(folder));
  if (!isOneMachine || !folders.includes(AUTO)) return named;
  const { HOME, USERPROFILE } = process.env;
  const own = [process.cwd(), HOME ?? USERPROFILE ?? "", tmpdir(), "/tmp"];
  // Services often start in the root, which would allow everything.
  const proper = own.filter((folder) => isAbsolute(folder) && dirname(folder) !== folder);
  return [...new Set(proper), ...named];
}

/** Returns the path without links. Throws unless that lies in an allowed folder. */
export async function allowedPath(path: string, allowed: AllowedStorage): Promise<string> {
  const real = await realPathOf(path);
  const folders = foldersOf(allowed);
  for (const folder of folders) {
    const rest = relative(await realPathOf(folder), real);
    if (rest.split(sep)[0] !== ".." && !isAbsolute(rest)) return real;
  }
  throw notAllowed(
    `this store may not access ${real}: add its folder to backup.allowed-folders in the ` +
      `configuration of every store (it allows ${listed(folders)})`,
  );
}
