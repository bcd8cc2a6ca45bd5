/** Connects to the socket of an owner. */
import { closeSync } from "node:fs";
import { connect, type NetConnectOpts, type Socket } from "node:net";

const AF_UNIX = 1;
/** SOCK_STREAM, SOCK_NONBLOCK and SOCK_CLOEXEC of Linux. */
const SOCKET_TYPE = 0x1 | 0x800 | 0x80000;
const CALLS = {
  socket: { args: ["int", "int", "int"], returns: "int" },
  connect: { args: ["int", "ptr", "int"], returns: "int" },
};

type Libc = Record<keyof typeof CALLS, (...args: (number | Uint8Array)[]) => number>;

let libc: Libc | undefined;

/** Returns undefined if it is known at once that nobody listens. */
export function dial(path: string): Socket | undefined {
  if (!path.startsWith("\0") || process.versions.bun === undefined) return connect({ path });
  // Bun's own connect refuses an abstract name of full length. The linker of musl knows this file name too.
  const ffi = process.getBuiltinModule("bun:ffi") as {
    dlopen(file: string, calls: object): { symbols: Libc };
  };
  libc ??= ffi.dlopen("libc.so.6", CALLS).symbols;
  const fd = libc.socket(AF_UNIX, SOCKET_TYPE, 0);
  if (fd < 0) return undefined;
  const address = Buffer.concat([Uint8Array.of(AF_UNIX, 0), Buffer.from(path)]);
  if (libc.connect(fd, address, address.length) === 0) return connect({ fd } as NetConnectOpts);
  closeSync(fd);
  return undefined;
}
