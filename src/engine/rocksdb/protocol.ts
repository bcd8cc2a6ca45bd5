/**
 * The protocol between the main thread and the worker of the npm RocksDB binding: the layout of the
 * shared area, the read requests in it, and the messages of the port. Each engine has an area and a port
 * of its own. Both sides import this. Hot path.
 *
 *   SharedArrayBuffer
 *   ┌ control: 8 × i32 ────────────────────────────────────────────┬ data ────────────────┐
 *   │ 0 owner · 1 status · 2 total bytes · 3 bytes of the piece · … │ one piece of a frame │
 *   └──────────────────────────────────────────────────────────────┴──────────────────────┘
 *
 * A read is one request frame and one answer frame. One side at a time owns the whole area;
 * it passes the area on by storing the other side as the owner and waking it. A frame larger than
 * the data area is sent in pieces: the receiver copies a piece and returns the area with status
 * MORE.
 */
import type { MessagePort } from "node:worker_threads";
import type { Frames } from "../cold/need.js";
import type { ClosingWork } from "../tables/closing.js";

export const CONTROL_WORDS = 8;
export const CONTROL_BYTES = CONTROL_WORDS * 4;
export const WORD_OWNER = 0;
export const WORD_STATUS = 1;
export const WORD_TOTAL = 2;
export const WORD_PIECE = 3;
/** 1 from when the worker serves this engine until the worker ends, whoever owns the area. */
export const WORD_ALIVE = 4;

export const OWNER_MAIN = 0;
export const OWNER_WORKER = 1;

/** A piece of a frame; the frame is complete when the pieces add up to WORD_TOTAL. */
export const STATUS_FRAME = 0;
/** The receiver has copied a piece and waits for the next one. */
export const STATUS_MORE = 1;
/** The frame is an error: `code\nmessage` in UTF-8. */
export const STATUS_ERROR = 2;
/** The worker has ended; the frame is the reason. May appear at any time, whoever owns the area. */
export const STATUS_DEAD = 3;

/** Values of many keys: u32 pin, u32 count, count × (u32 length, key). */
export const OP_GET_MANY = 1;
/** Consecutive entries: see ScanRequest. */
export const OP_SCAN = 2;
/** Opens a pin while a native write may be running: u32 pin. */
export const OP_PIN = 3;
/** The approximate bytes of a key range on disk: u32 length, start, u32 length, end. */
export const OP_APPROXIMATE_SIZE = 4;
/** A property of RocksDB as text: the name. */
export const OP_PROPERTY = 5;

/** The entries at or after many keys: see seekMany in worker.ts. */
export const OP_SEEK_MANY = 6;

/** Length that means "no such key" in the answer to OP_GET_MANY. */
export const NOT_FOUND = 0xffff_ffff;
/** The pin number of the newest state. */
export const PIN_NONE = 0;

export const SCAN_REVERSE = 1;
/** Include the entry at the start key, if there is one. */
export const SCAN_INCLUSIVE = 2;
export const SCAN_KEYS_ONLY = 4;
/** Return one entry more than the limits, so that the caller knows whether more entries follow. */
export const SCAN_LOOKAHEAD = 8;

/** Open the pin first: it is not open yet, and no native write is running. */
export const SCAN_OPEN_PIN = 16;

/** In the answer to OP_SCAN: no more entries follow within the bound. */
export const SCAN_AT_END = 1;

export interface WriteRequest {
  /** A WriteBatch representation, without records for a sync of the log alone. */
  readonly representation: Uint8Array;
  /** The words of its BatchIndex. */
  readonly index: Int32Array;
  readonly sync: boolean;
  /** The pin to open before the write, or PIN_NONE. */
  readonly pin: number;
}

/** Messages from the main thread, in the order in which they take effect. */
export type ToWorker =
  | {
      readonly kind: "open";
      readonly id: number;
      readonly path: string;
      readonly pinnedPath: string;
      readonly options: NativeOpenOptions;
    }
  | ({ readonly kind: "write"; readonly id: number } & WriteRequest)
  | { readonly kind: "pin" | "unpin"; readonly pin: number }
  | { readonly kind: "property"; readonly id: number; readonly name: string }
  | {
      readonly kind: "size";
      readonly id: number;
      readonly start: Uint8Array;
      readonly end: Uint8Array;
    }
  | { readonly kind: "fetch"; readonly id: number; readonly needs: Uint8Array }
  | {
      readonly kind: "compact";
      readonly id: number;
      /** Both inclusive, with their CF prefix byte. */
      readonly first: Uint8Array;
      readonly last: Uint8Array;
    }
  | { readonly kind: "close"; readonly id: number; readonly work: ClosingWork };

/** Wakes the worker for a frame in the shared area; a plain number is the cheapest message. */
export const WAKE = 1;
/** Tells the worker of a write in its own shared area (write_area.ts). */
export const WRITE = 2;

/** The answer to a message that carries an id: the id alone, unless the work has a result or has failed. */
export type FromWorker =
  | number
  | { readonly id: number; readonly answers: Frames | string | number }
  | { readonly id: number; readonly error: { readonly code: string; readonly message: string } };

/** The worker's start data. */
export interface WorkerStart {
  /** The native library. */
  readonly binding: string;
}

/** The one message on the worker's own port: it serves a further engine, until that closes. */
export interface EngineStart {
  /** Carries ToWorker and FromWorker. */
  readonly port: MessagePort;
  readonly shared: SharedArrayBuffer;
  /** The memory of the WriteArea. */
  readonly writes: SharedArrayBuffer;
  /** A random u32 for the Applier, so that the worker need not load node:crypto. */
  readonly firstMarker: number;
}

/** Options of the binding's db_open that we set. */
export interface NativeOpenOptions {
  readonly createIfMissing: boolean;
  readonly readOnly?: boolean;
  readonly cacheSize: number;
  readonly writeBufferSize: number;
  readonly maxOpenFiles: number;
  /** Not the binding's: whether its syncs stop at the drive's cache (../directory/drive_flush.ts). */
  readonly needsDriveFlush?: boolean;
}

/** The threads of libuv's pool that cold reads use. One is left for writes. */
export const READ_THREADS = Math.max(1, (Number(process.env["UV_THREADPOOL_SIZE"]) || 4) - 1);
