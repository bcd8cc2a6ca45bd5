/**
 * Finds the process that opened a loopback connection, through Linux's /proc. So a store can be
 * identified without any change to it.
 */
import { readdirSync, readlinkSync } from "node:fs";
import { rethrowAssertion } from "../../base/index.js";
import { portOfEnd, tcpRows } from "../../base/os/index.js";

function holds(pid: number, socket: string): boolean {
  const folder = `/proc/${pid}/fd`;
  try {
    return readdirSync(folder).some((fd) => {
      try {
        return readlinkSync(`${folder}/${fd}`) === socket;
      } catch {
        return false;
      }
    });
  } catch (error) {
    rethrowAssertion(error);
    return false;
  }
}

/** Returns which of `pids` opened the connection; undefined if none of them did. */
export function ownerOf(theirPort: number, ourPort: number, pids: Iterable<number>): number | undefined {
  const row = tcpRows(theirPort).find(({ remote }) => portOfEnd(remote) === ourPort);
  if (row === undefined) return undefined;
  for (const pid of pids) if (holds(pid, `socket:[${row.inode}]`)) return pid;
  return undefined;
}
