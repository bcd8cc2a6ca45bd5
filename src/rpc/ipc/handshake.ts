/**
 * The four lines of JSON with which each connection begins. The sides alternate, so no byte of what
 * follows arrives with a line.
 *
 *   client  { nonce }
 *   owner    { signature, version, protocols, knock }   it has signed the nonce with the key of its owner file
 *   client  { service, ticket }                        it has a ticket, or has made the files of `knock`
 *   owner    { ticket, kind, pdAddress, keyMode, backupId, hasOwnSecret } or { refused }
 *
 * Every version must keep the first two lines: by them, two that cannot work together find that out.
 */
import type { Socket } from "node:net";
import { isJsonObject, rethrowAssertion } from "../../base/index.js";

/** The version of the last two lines and of a link's batches. An owner lists all versions that it supports. */
export const PROTOCOL = "1";

/**
 * What a connection is for: the calls of a client of open(), gRPC and HTTP of one of three ports, or only
 * the owner's last line.
 */
export type Service = "link" | "pd" | "store" | "status" | "hello";

/** What an owner sends to an authenticated client. */
export interface Owner {
  /** "program" after open(), "tool" for `rutile ctl`, "server" for `rutile start`. */
  readonly kind: string;
  /** host:port; only that of a server is a real one. */
  readonly pdAddress: string;
  readonly keyMode: string;
  /** Identifies the continuous backup that a program runs; "" if none. A server does not say. */
  readonly backupId?: string;
  /** Whether a server has chosen the secret of its user, because it was given none. */
  readonly hasOwnSecret?: boolean;
}

/** Authenticates its holder without access to the directory, for the lifetime of this owner. */
export interface Pass {
  readonly key: string;
  readonly ticket: string;
}

export const PROOF_PREFIX = ".knock-";
const LINE_BYTES_MAX = 4096;
const NEWLINE = 0x0a;

/** Returns the JSON object in `text` if it has a text under each of the names. */
export function fieldsOf<Name extends string>(text: string, names: readonly Name[]): Record<Name, string> | undefined {
  try {
    const value: unknown = JSON.parse(text);
    if (!isJsonObject(value)) return undefined;
    const fields = value as Record<Name, string>;
    return names.every((name) => typeof fields[name] === "string") ? fields : undefined;
  } catch (error) {
    rethrowAssertion(error);
    return undefined;
  }
}

export function writeLine(socket: Socket, fields: object): void {
  socket.write(`${JSON.stringify(fields)}\n`);
}

/** Returns the next line; "" if the connection ends before, or the line is too long. */
export function readLine(socket: Socket): Promise<string> {
  return new Promise((resolve) => {
    let line: Buffer = Buffer.alloc(0);
    const finish = (text: string): void => {
      socket.off("readable", onReadable).off("close", onClose);
      resolve(text);
    };
    const onClose = (): void => finish("");
    const onReadable = (): void => {
      for (let chunk: Buffer | null = socket.read(); chunk !== null; chunk = socket.read()) {
        line = Buffer.concat([line, chunk]);
      }
      if (line.length > LINE_BYTES_MAX) finish("");
      else if (line.includes(NEWLINE)) finish(line.toString());
    };
    if (socket.destroyed) resolve("");
    else socket.on("readable", onReadable).on("close", onClose);
  });
}
