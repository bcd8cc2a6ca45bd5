/**
 * Finds the process that opened a loopback connection, through Linux's /proc. So a store can be
 * identified without any change to it.
 */
import { existsSync, readdirSync, readFileSync, readlinkSync } from "node:fs";
import { rethrowAssertion } from "../../base/index.js";

const TABLE = "/proc/net/tcp";

/** Whether this system reveals the owners of sockets. */
const CAN_TELL_OWNERS: boolean = existsSync(TABLE);

function portOf(column: string | undefined): number {
  return Number.parseInt(column?.split(":")[1] ?? "", 16);
}

/**
 * Returns "socket:[inode]" for the opener's end of the connection from `theirPort` to `ourPort`.
 */
function socketOf(theirPort: number, ourPort: number): string | undefined {
  for (const row of readFileSync(TABLE, "latin1").split("\n").slice(1)) {
    const [, local, remote, , , , , , , inode] = row.trim().split(/\s+/);
    if (portOf(local) === theirPort && portOf(remote) === ourPort) return `socket:[${inode}]`;
  }
  return undefined;
}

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
  if (!CAN_TELL_OWNERS) return undefined;
  const socket = socketOf(theirPort, ourPort);
  if (socket === undefined) return undefined;
  for (const pid of pids) if (holds(pid, socket)) return pid;
  return undefined;
}
