/**
 * The worker that owns the npm RocksDB handle. It handles messages in order and answers reads in
 * shared memory (protocol.ts). It never blocks: every native call that uses the disk is
 * asynchronous, so a read is served while a write waits for its fsync. Hot path.
 */

import { parentPort, workerData } from "node:worker_threads";
import { assert, compareBytes, errorMessage, rethrowAssertion, TikvError, utf8, utf8Decode } from "../../base/index.js";
import { raiseAssertion, sleep } from "../../base/timers/index.js";
import { BatchIndex } from "../batch_index.js";
import { DamageWatch } from "../check/damage_watch.js";
import { checkExisting, recoverDirectory } from "../check/directory_check.js";
import { ManifestNote } from "../check/manifest_seen.js";
import { withPath } from "../directory/lock.js";
import { FrameReader, FrameWriter } from "../frame.js";
import { type DirectoryView, viewOf } from "../read_only/view.js";
import type { ClosingWork } from "../tables/closing.js";
import { ALL_KEYS } from "../tables/files.js";
import { Applier } from "./apply.js";
import { isCorrected } from "./binary.js";
import { FetchJobs } from "./fetch_job.js";
import { ALL_MARKER_KEYS, END_MARKER_KEY, markersBatch } from "./markers.js";
import { NativeDb } from "./native.js";
import { type Cursor, Pins } from "./pins.js";
import {
  CONTROL_BYTES,
  CONTROL_WORDS,
  type FromWorker,
  type NativeOpenOptions,
  NOT_FOUND,
  OP_APPROXIMATE_SIZE,
  OP_GET_MANY,
  OP_PIN,
  OP_PROPERTY,
  OP_SCAN,
  OP_SEEK_MANY,
  OWNER_MAIN,
  OWNER_WORKER,
  PIN_NONE,
  SCAN_AT_END,
  SCAN_INCLUSIVE,
  SCAN_KEYS_ONLY,
  SCAN_LOOKAHEAD,
  SCAN_OPEN_PIN,
  SCAN_REVERSE,
  STATUS_DEAD,
  STATUS_ERROR,
  STATUS_FRAME,
  STATUS_MORE,
  type ToWorker,
  WORD_ALIVE,
  WORD_OWNER,
  WORD_PIECE,
  WORD_STATUS,
  WORD_TOTAL,
  type WorkerStart,
  WRITE,
} from "./protocol.js";
import { WriteArea } from "./write_area.js";

const RECOVERY_POLL_MS = 100;
/** On a disk that stays full, the binding repeats its work without end. */
const RECOVERY_POLLS_MAX = 50;

const { binding, firstMarker, shared, writes } = workerData as WorkerStart;
const CHECKS = { tables: !isCorrected(binding) };
const writeArea = new WriteArea(writes);
const control = new Int32Array(shared, 0, CONTROL_WORDS);
const data = new Uint8Array(shared, CONTROL_BYTES);
const answer = new FrameWriter();

const db = new NativeDb();
const applier = new Applier(db, firstMarker);
const pins = new Pins(db, (key, marker) => applier.mayHaveChanged(key, marker));
const fetchJobs = new FetchJobs(db, pins, described);

let directory = "";
let damageWatch: DamageWatch | undefined;
let note: ManifestNote | undefined;
let opened: { readonly pinnedPath: string; readonly options: NativeOpenOptions } | undefined;
let view: DirectoryView | undefined;
let isWriting = false;
/** Pins that are being opened during a write. The next write waits, or they could show it. */
const opening = new Set<Promise<void>>();

/** Frames that are being received or sent in pieces. */
let incoming: { readonly whole: Uint8Array; received: number } | undefined;
let outgoing: { readonly whole: Uint8Array; sent: number; readonly status: number } | undefined;

/** Returns the shared area to the main thread. */
function returnArea(): void {
  Atomics.store(control, WORD_OWNER, OWNER_MAIN);
  Atomics.notify(control, WORD_OWNER);
}

function sendPiece(): void {
  assert(outgoing !== undefined, "a frame is on its way out");
  const { whole, sent, status } = outgoing;
  const length = Math.min(whole.length - sent, data.length);
  data.set(length === whole.length ? whole : whole.subarray(sent, sent + length));
  control[WORD_TOTAL] = whole.length;
  control[WORD_PIECE] = length;
  control[WORD_STATUS] = status;
  outgoing.sent += length;
  if (outgoing.sent === whole.length) outgoing = undefined;
  returnArea();
  if (outgoing === undefined) answer.trim();
}

function sendFrame(whole: Uint8Array, status: number): void {
  outgoing = { whole, sent: 0, status };
  sendPiece();
}

/** Handles a wake-up: the main thread has passed the shared area to this worker. */
function onWake(): void {
  assert(Atomics.load(control, WORD_OWNER) === OWNER_WORKER, "a wake-up hands the area over");
  if (control[WORD_STATUS] === STATUS_MORE) {
    sendPiece();
    return;
  }
  const total = (control[WORD_TOTAL] as number) >>> 0;
  const length = control[WORD_PIECE] as number;
  if (length === total) {
    serve(data.subarray(0, total));
    return;
  }
  incoming ??= { whole: new Uint8Array(total), received: 0 };
  incoming.whole.set(data.subarray(0, length), incoming.received);
  incoming.received += length;
  if (incoming.received < total) {
    control[WORD_STATUS] = STATUS_MORE;
    returnArea();
    return;
  }
  const { whole } = incoming;
  incoming = undefined;
  serve(whole);
}

function serve(request: Uint8Array): void {
  answerTo(new FrameReader(request)).then(
    () => sendFrame(answer.frame(), STATUS_FRAME),
    (error: unknown) => {
      rethrowAssertion(error);
      const { code, message } = described(error);
      sendFrame(utf8(`${code}\n${message}`), STATUS_ERROR);
    },
  );
}

/** Serves a request: writes its result into `answer`. */
async function answerTo(request: FrameReader): Promise<void> {
  answer.start();
  const op = request.u32();
  switch (op) {
    case OP_GET_MANY:
      return onPin(request, getMany);
    case OP_SCAN:
      return onPin(request, scan);
    case OP_SEEK_MANY:
      return onPin(request, seekMany);
    case OP_PIN:
      // The write that the main thread waits for has often ended here.
      return isWriting ? pins.pinDuringWrite(request.u32()) : openPin(request.u32());
    case OP_APPROXIMATE_SIZE: {
      const start = request.slice(request.u32());
      const size = await db.approximateSize(start, request.slice(request.u32()));
      answer.raw(new Uint8Array(Float64Array.of(size).buffer));
      return;
    }
    case OP_PROPERTY:
      answer.raw(utf8(db.property(utf8Decode(request.slice(request.u32())))));
      return;
    default:
      assert(false, `known op ${op}`);
  }
}

function onPin(request: FrameReader, read: (pin: number, request: FrameReader) => Promise<void>): Promise<void> {
  const pin = request.u32();
  return pins.exclusively(pin, () => read(pin, request));
}

async function getMany(pin: number, request: FrameReader): Promise<void> {
  const count = request.u32();
  const keys = new Array<Uint8Array>(count);
  for (let i = 0; i < count; i++) keys[i] = request.viewOf(request.u32());
  const values = await (pin === PIN_NONE ? db.getMany(keys) : pins.getMany(pin, keys));
  for (const value of values) {
    if (value === undefined) answer.u32(NOT_FOUND);
    else answer.sized(value);
  }
}

/** Opens a pin while no native write is running. */
function openPin(id: number): void {
  pins.pin(id, applier.lastMarker);
}

/**
 * Request: u32 pin, u32 flags, u32 maxItems, u32 maxBytes, sized start, sized bound. Answer: u32
 * flags, u32 count, count × (sized key, sized value); keys with their CF prefix byte. Returns the
 * entries from `start` on in the direction of the flags, up to the bound, which is exclusive
 * forward and inclusive in reverse.
 */
async function scan(pinId: number, request: FrameReader): Promise<void> {
  const flags = request.u32();
  if ((flags & SCAN_OPEN_PIN) !== 0) openPin(pinId);
  const pin = pins.get(pinId);
  const maxItems = request.u32();
  const maxBytes = request.u32();
  const start = request.viewOf(request.u32());
  const bound = request.viewOf(request.u32());
  const cursor: Cursor = (flags & SCAN_REVERSE) !== 0 ? pin.reverse : pin.forward;
  await cursor.seek(start, (flags & SCAN_INCLUSIVE) !== 0);
  answer.u32(0).u32(0);
  let left = maxItems;
  let bytes = 0;
  let ahead = (flags & SCAN_LOOKAHEAD) !== 0 ? 1 : 0;
  let count = 0;
  for (;;) {
    if (left <= 0 || bytes >= maxBytes) {
      if (ahead-- === 0) break;
      left = 1;
      bytes = 0;
    }
    const key = cursor.peekNow() ?? (await cursor.peek());
    if (key === undefined || isOutside(key, bound, cursor.reverse)) {
      answer.patch(0, SCAN_AT_END);
      break;
    }
    const value = cursor.take();
    answer.sized(key);
    if ((flags & SCAN_KEYS_ONLY) !== 0) answer.u32(0);
    else answer.sized(value);
    left--;
    // The limit counts keys without their prefix byte.
    bytes += key.length - 1 + ((flags & SCAN_KEYS_ONLY) !== 0 ? 0 : value.length);
    count++;
  }
  answer.patch(4, count);
}

/**
 * Request: u32 pin, u32 flags, u32 maxBytes, sized bound, u32 count, count × sized key. Answer: u32
 * count, count × (sized key, sized value): for each key the first entry at or after it and below
 * the bound, or an empty key if there is none; fewer if the next entry would exceed `maxBytes`.
 */
async function seekMany(pinId: number, request: FrameReader): Promise<void> {
  const flags = request.u32();
  if ((flags & SCAN_OPEN_PIN) !== 0) openPin(pinId);
  const { forward } = pins.get(pinId);
  let room = request.u32();
  const bound = request.viewOf(request.u32());
  const count = request.u32();
  answer.u32(0);
  let done = 0;
  for (; done < count; done++) {
    await forward.seek(request.viewOf(request.u32()), true);
    const key = await forward.peek();
    if (key === undefined || isOutside(key, bound, false)) {
      answer.u32(0).u32(0);
      continue;
    }
    const value = forward.take();
    const hasValue = (flags & SCAN_KEYS_ONLY) === 0;
    room -= key.length + (hasValue ? value.length : 0);
    if (room < 0) break;
    answer.sized(key);
    if (hasValue) answer.sized(value);
    else answer.u32(0);
  }
  answer.patch(0, done);
}

function isOutside(key: Uint8Array, bound: Uint8Array, reverse: boolean): boolean {
  const order = compareBytes(key, bound);
  return reverse ? order < 0 : order >= 0;
}

/** Opens a pin at any time. If that fails, its reads report it. */
function openPinSoon(id: number): void {
  if (!isWriting) {
    openPin(id);
    return;
  }
  const forget = (): void => void opening.delete(opened);
  const opened: Promise<void> = pins
    .exclusively(id, () => pins.pinDuringWrite(id))
    .catch(raiseAssertion)
    .then(forget);
  opening.add(opened);
}

type Action = Exclude<ToWorker, { kind: "fetch" | "size" | "property" | "pin" | "unpin" }>;

async function act(message: Action): Promise<void> {
  switch (message.kind) {
    case "open":
      return open(message.path, message.pinnedPath, message.options);
    case "write": {
      if (message.pin !== PIN_NONE) openPin(message.pin);
      damageWatch?.check();
      const index = BatchIndex.fromWords(message.index);
      if (index.count === 0) return applier.syncLog();
      isWriting = true;
      if (opening.size > 0) await Promise.all(opening);
      await applier.apply(message.representation, index, message.sync);
      isWriting = false;
      if (note?.isDueAfter(message.representation.length)) await note.update();
      return;
    }
    case "compact":
      await db.compact(message.first, message.last);
      await note?.update();
      return;
    case "close":
      return close(message.work);
  }
}

async function close(work: ClosingWork): Promise<void> {
  if (work === "compact") await db.compact(ALL_KEYS.first, ALL_KEYS.last);
  await awaitRecovery();
  await db.close();
  view?.remove();
  // The log still has everything if this fails, and the next start replays it or reports why it cannot.
  if (work === "flush") await flushByOpening().catch(rethrowAssertion);
  await note?.update();
}

/**
 * After a flush or a compaction has found the disk full, RocksDB recovers in a thread of its own. A close that
 * meets this thread at work may wait for it for ever, so it waits here until no such work has run for a moment.
 */
async function awaitRecovery(): Promise<void> {
  const count = (name: string): number => Number(db.property(`rocksdb.${name}`));
  if (count("background-errors") === 0) return;
  for (let polls = 0, idle = 0; idle < 2 && polls < RECOVERY_POLLS_MAX; polls++) {
    await sleep(RECOVERY_POLL_MS);
    idle = count("num-running-flushes") + count("num-running-compactions") > 0 ? 0 : idle + 1;
  }
}

/**
 * The binding flushes on request only as a part of a compaction, which would rewrite all of levels 0 and 1. But
 * RocksDB also flushes the log that it finds when it opens.
 */
async function flushByOpening(): Promise<void> {
  assert(opened !== undefined, "a database that closes was opened");
  recoverDirectory(directory, { tables: false });
  const again = new NativeDb();
  await again.open(opened.pinnedPath, opened.options);
  await again.close();
}

async function open(path: string, pinnedPath: string, options: NativeOpenOptions): Promise<void> {
  directory = path;
  opened = { pinnedPath, options };
  if (options.readOnly) await openForReading(pinnedPath, options);
  else {
    recoverDirectory(path, CHECKS);
    await db.open(pinnedPath, options);
  }
  await applier.mark();
  await db.tryStrings(END_MARKER_KEY);
  damageWatch = new DamageWatch(path, (name) => db.property(name));
  note = options.readOnly ? undefined : new ManifestNote(pinnedPath);
  await note?.update();
  // For node/thread/cached_script.ts.
  (process as NodeJS.EventEmitter).emit("rutile:started");
}

async function openForReading(pinnedPath: string, options: NativeOpenOptions): Promise<void> {
  const state = checkExisting(directory, CHECKS);
  try {
    view = viewOf(pinnedPath, state);
    await db.open(view.path, options);
    if (!(await db.getMany(ALL_MARKER_KEYS)).includes(undefined)) return;
    // Only librocksdb has written this directory.
    await db.close();
    view.remove();
    view = viewOf(pinnedPath, state, markersBatch());
    await db.open(view.path, options);
  } catch (error) {
    view?.remove();
    throw error;
  }
}

function described(error: unknown): { code: string; message: string } {
  const message = withPath(errorMessage(error), directory);
  if (error instanceof TikvError) return { code: error.code, message };
  if (message.startsWith("Corruption")) return { code: "RUTILE:Engine:Corruption", message };
  if (/lock file|LOCK/.test(message)) return { code: "RUTILE:Engine:Locked", message };
  if (/^(IO error|E[A-Z]+:)/.test(message)) return { code: "RUTILE:Engine:Io", message };
  return { code: "KV:Engine:Engine", message };
}

assert(parentPort !== null, "this program runs in a worker thread");
const port = parentPort;

function actAndAnswer(message: Action): void {
  const { id } = message;
  act(message).then(
    () => port.postMessage(id satisfies FromWorker),
    (error: unknown) => {
      rethrowAssertion(error);
      port.postMessage({ id, error: described(error) } satisfies FromWorker);
    },
  );
}

function fetchAndAnswer(id: number, needs: Uint8Array): void {
  fetchJobs.answer(needs).then(
    (answers) =>
      port.postMessage(
        { id, answers } satisfies FromWorker,
        answers.map(({ buffer }) => buffer as ArrayBuffer),
      ),
    (error: unknown) => {
      rethrowAssertion(error);
      port.postMessage({ id, error: described(error) } satisfies FromWorker);
    },
  );
}

function measureAndAnswer({ end, id, start }: Extract<ToWorker, { kind: "size" }>): void {
  db.approximateSize(start, end).then(
    (answers) => port.postMessage({ id, answers } satisfies FromWorker),
    (error: unknown) => {
      rethrowAssertion(error);
      port.postMessage({ id, error: described(error) } satisfies FromWorker);
    },
  );
}

port.on("message", (message: ToWorker | number) => {
  if (message === WRITE) actAndAnswer(writeArea.take());
  else if (typeof message === "number") onWake();
  else if (message.kind === "fetch") fetchAndAnswer(message.id, message.needs);
  else if (message.kind === "size") measureAndAnswer(message);
  else if (message.kind === "property")
    port.postMessage({ id: message.id, answers: db.property(message.name) } satisfies FromWorker);
  else if ("id" in message) actAndAnswer(message);
  else if (message.kind === "pin") openPinSoon(message.pin);
  else void pins.exclusively(message.pin, () => pins.unpin(message.pin));
});

/** Ends a blocking read of the main thread with an error, because no answer will come. */
function die(reason: string): void {
  Atomics.store(control, WORD_ALIVE, 0);
  data.set(utf8(reason).subarray(0, data.length));
  control[WORD_PIECE] = Math.min(utf8(reason).length, data.length);
  control[WORD_STATUS] = STATUS_DEAD;
  returnArea();
}

Atomics.store(control, WORD_ALIVE, 1);
process.on("uncaughtExceptionMonitor", (error) => die(errorMessage(error)));
process.on("exit", (code) => {
  Atomics.store(control, WORD_ALIVE, 0);
  if (Atomics.load(control, WORD_OWNER) === OWNER_WORKER) die(`it exited with code ${code}`);
});
