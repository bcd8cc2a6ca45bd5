/**
 * What a client and the thread of the stores tell each other, beside the batches of their link. Each
 * client has a port of its own; its first message brings the port to the thread.
 */
import type { MessagePort } from "node:worker_threads";
import type { ErrorCode, LogFields } from "../../base/index.js";
import type { Pass } from "../../rpc/ipc/index.js";
import type { EmbeddedNode } from "../embedded.js";
import type { ProgramKeys } from "./program.js";

export interface LeaseRequest {
  readonly port: MessagePort;
  /** Absolute; "" is in memory. */
  readonly path: string;
  readonly keys: ProgramKeys;
  /** Without it, a program still gets the lines that tell of a danger to its data. */
  readonly wantsLog: boolean;
  /** For `rutile ctl`: the node takes no guests, and says "wanted" when a program asks for its directory. */
  readonly makesWay: boolean;
  /** The client writes nothing. Unless this process has the directory open for writing, nothing in it changes. */
  readonly isReadOnly: boolean;
  /** For a store in memory: its time in ms since 1970, which the client's thread sets. */
  readonly clock: BigInt64Array | undefined;
}

/** An error as data: a port would drop its code and its class. */
export interface SentError {
  readonly code: ErrorCode | undefined;
  readonly message: string;
  readonly stack: string | undefined;
}

export interface SentLine {
  readonly kind: "log";
  readonly level: "debug" | "info" | "warn" | "error";
  readonly message: string;
  readonly fields: LogFields;
  readonly error: SentError | undefined;
}

export type ToNode = { readonly kind: "release" | "pass" | "catchUp" };

export type FromNode =
  | ({ readonly kind: "opened"; readonly hasBackup: boolean } & Pick<EmbeddedNode, "engineWarning" | "keyMode">)
  /** The node has not started, or has stopped. */
  | { readonly kind: "failed"; readonly error: SentError }
  | { readonly kind: "pass"; readonly answer: Pass | SentError }
  | { readonly kind: "caughtUp"; readonly isDone: boolean }
  | { readonly kind: "wanted" }
  /** The last message. If this client was the last one, the directory is free. */
  | { readonly kind: "released" }
  | SentLine;
