/** Tells which child process has made a connection, since on loopback all have one address. Linux only. */
import { readdir, readFile, readlink } from "node:fs/promises";
import type { Connection } from "./cable.js";

/** A row of /proc/net/tcp: the local port, the remote port, and after six more columns the inode. */
const ROW = /^ *\d+: \w+:(\w+) \w+:(\w+)(?: +\S+){6} +(\d+)/gm;

/** The first reading may have begun before the connection, and one can skip a row while others change. */
const READINGS_MAX = 3;

type Callers = Map<string, number | undefined>;

async function filesOf(pid: number): Promise<string[]> {
  // A process may end, or close a file, at any moment.
  const fds = await readdir(`/proc/${pid}/fd`).catch(() => []);
  return Promise.all(fds.map((fd) => readlink(`/proc/${pid}/fd/${fd}`).catch(() => "")));
}

/** It takes milliseconds, during which the proxies of this process must go on. */
async function readCallers(pids: readonly number[]): Promise<Callers> {
  const table = await readFile("/proc/net/tcp", "latin1");
  const files = await Promise.all(pids.map(filesOf));
  const owners = new Map(files.flatMap((own, at) => own.map((file) => [file, pids[at]] as const)));
  const callers: Callers = new Map();
  for (const [, from, to, inode] of table.matchAll(ROW)) {
    // A closed connection has no inode, and another process may take its ports.
    if (inode === "0") continue;
    callers.set(`${Number(`0x${from}`)} ${Number(`0x${to}`)}`, owners.get(`socket:[${inode}]`));
  }
  return callers;
}

/** Returns a function that says which of `pids` has made a connection, or undefined if none has. */
export function callersAmong(pids: readonly number[]): (connection: Connection) => Promise<number | undefined> {
  let reading: Promise<Callers> | undefined;
  return async ({ callerPort, port }) => {
    const ports = `${callerPort} ${port}`;
    for (let count = 0; count < READINGS_MAX; count++) {
      reading ??= readCallers(pids).finally(() => {
        reading = undefined;
      });
      const callers = await reading;
      if (callers.has(ports)) return callers.get(ports);
    }
    return undefined;
  };
}
