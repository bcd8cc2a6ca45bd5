/**
 * Finds the process that listens on a port, where /proc shows it (Linux, and only the user's own
 * processes).
 */
import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import { rethrowAssertion } from "../../base/index.js";
import { TCP_STATE, tcpRows } from "../../base/os/index.js";

function listeningInodes(port: number): Set<string> {
  const rows = tcpRows(port).filter(({ state }) => state === TCP_STATE.listen);
  return new Set(rows.map(({ inode }) => `socket:[${inode}]`));
}

function hasSocket(pid: string, inodes: ReadonlySet<string>): boolean {
  const folder = `/proc/${pid}/fd`;
  try {
    return readdirSync(folder).some((fd) => inodes.has(linkOf(`${folder}/${fd}`)));
  } catch (error) {
    rethrowAssertion(error);
    return false;
  }
}

function linkOf(path: string): string {
  try {
    return readlinkSync(path);
  } catch {
    return "";
  }
}

/** Returns "pid 123 (node)", or undefined if the process cannot be found. */
export function portOwner(port: number): string | undefined {
  try {
    const inodes = listeningInodes(port);
    if (inodes.size === 0) return undefined;
    const pid = readdirSync("/proc").find((name) => /^\d+$/.test(name) && hasSocket(name, inodes));
    if (pid === undefined) return undefined;
    return `pid ${pid} (${readFileSync(`/proc/${pid}/comm`, "utf8").trim()})`;
  } catch (error) {
    rethrowAssertion(error);
    return undefined;
  }
}
