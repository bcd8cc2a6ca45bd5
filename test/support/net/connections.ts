/** The TCP connections of a process, from Linux's /proc. */
import { readdirSync, readFileSync, statSync } from "node:fs";

const ESTABLISHED = "01";

const hex = (number: string, digits: number): string => Number(number).toString(16).toUpperCase().padStart(digits, "0");

/** Returns how many connections a process has to an IPv4 address with a port. */
export function connectionsOf(pid: number, address: string): number {
  const [host = "", port = ""] = address.split(":");
  const bytes = host.split(".").map((byte) => hex(byte, 2));
  const remote = `${bytes.reverse().join("")}:${hex(port, 4)}`;
  const inodes = readdirSync(`/proc/${pid}/fd`).map(
    (fd) => statSync(`/proc/${pid}/fd/${fd}`, { throwIfNoEntry: false })?.ino,
  );
  return readFileSync(`/proc/${pid}/net/tcp`, "utf8")
    .split("\n")
    .map((line) => line.trim().split(/\s+/))
    .filter((row) => row[2] === remote && row[3] === ESTABLISHED && inodes.includes(Number(row[9]))).length;
}
