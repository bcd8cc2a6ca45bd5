/** Linux's tables of TCP sockets, which show the user and the inode of each end of a connection on this machine. */
import { closeSync, openSync, readFileSync, readv } from "node:fs";
import { endianness, release } from "node:os";
import { rethrowAssertion } from "../index.js";

/** Not /proc/net, which systemd's ProcSubset hides. An IPv6 socket is in the second even if it speaks IPv4. */
const TABLES = ["/proc/self/net/tcp", "/proc/self/net/tcp6"] as const;
/** A shortage, which passes. Any other failure to open a table means that this process never sees it. */
const SHORTAGES: ReadonlySet<unknown> = new Set(["EMFILE", "ENFILE", "ENOMEM"]);
/** Linux fills at most a page for each buffer, and ends a readv at the first buffer that it has not filled. */
const PIECE_BYTES = 2048;
const PIECES = 128;

export const TCP_STATE = { synSent: "02", listen: "0A" } as const;

export interface TcpRow {
  /** As `tableEnd` returns them. */
  readonly local: string;
  readonly remote: string;
  readonly state: string;
  readonly uid: number;
  /** "0" if no process holds the socket any more. Then `uid` may be 0 too, whoever has held it. */
  readonly inode: string;
}

/** What follows a row's number and ": ". */
const ROW = /(\w+:\w+) (\w+:\w+) (\w+) \S+ \S+ \S+ +(\d+) +\S+ +(\d+)/y;
/** The beginning of an IPv4 address in the IPv6 table. */
const MAPPED = /^0{16}(FFFF0000|0000FFFF)/;

/** Parses only the rows with one of `localPorts`: a table may have tens of thousands. */
function rowsOf(text: string, localPorts: ReadonlySet<number>): TcpRow[] {
  const rows: TcpRow[] = [];
  for (let at = text.indexOf(": "); at >= 0; at = text.indexOf(": ", at + 1)) {
    const portAt = text.indexOf(":", at + 1) + 1;
    if (!localPorts.has(Number.parseInt(text.slice(portAt, portAt + 4), 16))) continue;
    ROW.lastIndex = at + 2;
    const [, local = "", remote = "", state = "", uid, inode = "0"] = ROW.exec(text) ?? [];
    rows.push({ local: local.replace(MAPPED, ""), remote: remote.replace(MAPPED, ""), state, uid: Number(uid), inode });
  }
  return rows;
}

function addressBytes(address: string): Buffer {
  if (address.includes(".")) return Buffer.from(address.replace(/^.*:/, "").split(".").map(Number));
  const hexOf = (groups: string): string => groups.replace(/(\w+):?/g, (_, group: string) => group.padStart(4, "0"));
  const [head = "", tail = ""] = address.replace(/%.*/, "").split("::").map(hexOf);
  return Buffer.from(head.padEnd(32 - tail.length, "0") + tail, "hex");
}

/** Returns an IP address and a port in the notation of the rows. */
export function tableEnd(address: string, port: number): string {
  const bytes = addressBytes(address);
  if (endianness() === "LE") bytes.swap32();
  return `${bytes.toString("hex")}:${port.toString(16).padStart(4, "0")}`.toUpperCase();
}

export function portOfEnd(end: string): number {
  return Number.parseInt(end.slice(-4), 16);
}

/** Returns the rows with `localPort` that can be read now. It blocks for milliseconds even if the tables are short. */
export function tcpRows(localPort: number): TcpRow[] {
  return TABLES.flatMap((table) => {
    try {
      return rowsOf(readFileSync(table, "latin1"), new Set([localPort]));
    } catch (error) {
      rethrowAssertion(error);
      return [];
    }
  });
}

function openTable(table: string): number | undefined {
  try {
    return openSync(table, "r");
  } catch (error) {
    if (SHORTAGES.has((error as NodeJS.ErrnoException).code)) throw error;
    return undefined;
  }
}

/** Returns whether this system tells the user of a socket. WSL 1 has the tables, but lists nothing in them. */
export function hasTcpTable(): boolean {
  const fd = openTable(TABLES[0]);
  if (fd === undefined) return false;
  closeSync(fd);
  return !release().endsWith("-Microsoft");
}

function readInto(pieces: readonly Buffer[], fd: number): Promise<number> {
  return new Promise((resolve, reject) =>
    readv(fd, pieces, (error, count) => (error ? reject(error) : resolve(count))),
  );
}

/**
 * Yields the rows with one of `localPorts` in batches, which the thread pool reads; no batch at all if the system lists
 * no socket. Rows may be skipped while sockets come and go. Throws if a table cannot be read for now.
 */
export async function* tcpRowBatches(localPorts: ReadonlySet<number>): AsyncGenerator<TcpRow[]> {
  const bytes = Buffer.allocUnsafe(PIECES * PIECE_BYTES);
  const pieces = Array.from({ length: PIECES }, (_, i) => bytes.subarray(i * PIECE_BYTES, (i + 1) * PIECE_BYTES));
  for (const table of TABLES) {
    const fd = openTable(table);
    if (fd === undefined) continue;
    try {
      for (let rest = ""; ;) {
        const bytesRead = await readInto(pieces, fd);
        if (bytesRead === 0) break;
        const text = rest + bytes.toString("latin1", 0, bytesRead);
        const end = text.lastIndexOf("\n") + 1;
        rest = text.slice(end);
        if (text.includes(": ")) yield rowsOf(text.slice(0, end), localPorts);
      }
    } finally {
      closeSync(fd);
    }
  }
}
