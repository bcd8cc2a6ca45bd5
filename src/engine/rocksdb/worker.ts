/**
 * The worker that owns the npm RocksDB handles of an event loop's engines. It handles the messages of each engine in
 * order and answers reads in shared memory (protocol.ts). Writes are asynchronous, so a read is served while a write
 * waits for its fsync. The check of a table file (../check) and the seeks of pins block it, and delay all its engines.
 * An error of a database concerns only its engine. A bug ends the worker, and with it all its engines. Hot path.
 */

import type { MessagePort } from "node:worker_threads";
import { assert, compareBytes, errorMessage, rethrowAssertion, TikvError, utf8, utf8Decode } from "../../base/index.js";
import { lacksFiles, noteUse, starter } from "../../base/os/index.js";
import { raiseAssertion, sleep } from "../../base/timers/index.js";
import { BatchIndex } from "../batch_index.js";
import { DamageWatch } from "../check/damage_watch.js";
import { checkAllTables, checkExisting, recoverDirectory } from "../check/directory_check.js";
import { dropMarksAfterClose } from "../check/log_marks.js";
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
  type EngineStart,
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

const { binding } = starter<WorkerStart>().data;
/** The engines that have not closed. */
const engines = new Set<ServedEngine>();

type Action = Exclude<ToWorker, { kind: "fetch" | "size" | "property" | "pin" | "unpin" | "close" }>;

type Failure = ReturnType<typeof described>;

class ServedEngine {
  private readonly port: MessagePort;
  private readonly writeArea: WriteArea;
  private readonly control: Int32Array;
  private readonly data: Uint8Array;
  private readonly answer = new FrameWriter();
  private readonly db = new NativeDb();
  private readonly applier: Applier;
  private readonly pins = new Pins(this.db, (key, marker) => this.applier.mayHaveChanged(key, marker));
  private readonly fetchJobs = new FetchJobs(this.db, this.pins, (error) => described(error, this.directory));
  private directory = "";
  private damageWatch: DamageWatch | undefined;
  private note: ManifestNote | undefined;
  private opened: { readonly pinnedPath: string; readonly options: NativeOpenOptions } | undefined;
  private view: DirectoryView | undefined;
  private isWriting = false;
  /** Pins that are being opened during a write. The next write waits, or they could show it. */
  private readonly opening = new Set<Promise<void>>();
  /** Frames that are being received or sent in pieces. */
  private incoming: { readonly whole: Uint8Array; received: number } | undefined;
  private outgoing: { readonly whole: Uint8Array; sent: number; readonly status: number } | undefined;
  /** The number of requests in flight. */
  private running = 0;
  private onIdle: (() => void) | undefined;

  constructor({ firstMarker, port, shared, writes }: EngineStart) {
    this.port = port;
    this.writeArea = new WriteArea(writes);
    this.control = new Int32Array(shared, 0, CONTROL_WORDS);
    this.data = new Uint8Array(shared, CONTROL_BYTES);
    this.applier = new Applier(this.db, firstMarker);
    port.on("message", (message: ToWorker | number) => this.onMessage(message));
    Atomics.store(this.control, WORD_ALIVE, 1);
  }

  /** Ends a blocking read of the main thread with an error, because no answer will come. */
  die(reason: string): void {
    const { control, data } = this;
    Atomics.store(control, WORD_ALIVE, 0);
    const text = utf8(reason).subarray(0, data.length);
    data.set(text);
    control[WORD_PIECE] = text.length;
    control[WORD_STATUS] = STATUS_DEAD;
    this.returnArea();
  }

  onExit(code: number): void {
    Atomics.store(this.control, WORD_ALIVE, 0);
    if (Atomics.load(this.control, WORD_OWNER) === OWNER_WORKER) this.die(`it exited with code ${code}`);
  }

  private onMessage(message: ToWorker | number): void {
    if (message === WRITE) this.actAndAnswer(this.writeArea.take());
    else if (typeof message === "number") this.onWake();
    else if (message.kind === "fetch") this.fetchAndAnswer(message.id, message.needs);
    else if (message.kind === "size") this.measureAndAnswer(message);
    else if (message.kind === "property") this.post({ id: message.id, answers: this.db.property(message.name) });
    else if (message.kind === "close") this.closeAndAnswer(message.id, message.work);
    else if ("id" in message) this.actAndAnswer(message);
    else if (message.kind === "pin") this.openPinSoon(message.pin);
    else void this.pins.exclusively(message.pin, () => this.pins.unpin(message.pin));
  }

  private post(answer: FromWorker, transfer?: readonly ArrayBuffer[]): void {
    this.port.postMessage(answer, transfer as ArrayBuffer[]);
  }

  /** Passes on the outcome of a request, for which `close` waits. */
  private run<T>(work: Promise<T>, onDone: (result: T) => void, onError: (error: Failure) => void): void {
    this.running++;
    work.then(
      (result) => {
        onDone(result);
        if (--this.running === 0) this.onIdle?.();
      },
      (error: unknown) => {
        rethrowAssertion(error);
        onError(described(error, this.directory));
        if (--this.running === 0) this.onIdle?.();
      },
    );
  }

  private actAndAnswer(message: Action): void {
    const { id } = message;
    this.run(
      this.act(message),
      () => this.post(id),
      (error) => this.post({ id, error }),
    );
  }

  private fetchAndAnswer(id: number, needs: Uint8Array): void {
    this.run(
      this.db.whenDurable(this.fetchJobs.answer(needs)),
      (answers) =>
        this.post(
          { id, answers },
          answers.map(({ buffer }) => buffer as ArrayBuffer),
        ),
      (error) => this.post({ id, error }),
    );
  }

  private measureAndAnswer({ end, id, start }: Extract<ToWorker, { kind: "size" }>): void {
    this.run(
      this.db.approximateSize(start, end),
      (answers) => this.post({ id, answers }),
      (error) => this.post({ id, error }),
    );
  }

  /** No message follows that of a close. */
  private closeAndAnswer(id: number, work: ClosingWork): void {
    const end = (answer: FromWorker): void => {
      // Before the answer, after which another engine may get the shared memory.
      engines.delete(this);
      noteUse("closed");
      this.post(answer);
    };
    this.close(work).then(
      () => end(id),
      (error: unknown) => {
        rethrowAssertion(error);
        end({ id, error: described(error, this.directory) });
      },
    );
  }

  private readonly sendAnswer = (): void => this.sendFrame(this.answer.frame(), STATUS_FRAME);
  private readonly sendError = ({ code, message }: Failure): void =>
    this.sendFrame(utf8(`${code}\n${message}`), STATUS_ERROR);

  /** Returns the shared area to the main thread. */
  private returnArea(): void {
    Atomics.store(this.control, WORD_OWNER, OWNER_MAIN);
    Atomics.notify(this.control, WORD_OWNER);
  }

  private sendPiece(): void {
    assert(this.outgoing !== undefined, "a frame is on its way out");
    const { whole, sent, status } = this.outgoing;
    const length = Math.min(whole.length - sent, this.data.length);
    this.data.set(length === whole.length ? whole : whole.subarray(sent, sent + length));
    this.control[WORD_TOTAL] = whole.length;
    this.control[WORD_PIECE] = length;
    this.control[WORD_STATUS] = status;
    this.outgoing.sent += length;
    if (this.outgoing.sent === whole.length) this.outgoing = undefined;
    this.returnArea();
    if (this.outgoing === undefined) this.answer.trim();
  }

  private sendFrame(whole: Uint8Array, status: number): void {
    this.outgoing = { whole, sent: 0, status };
    this.sendPiece();
  }

  /** Handles a wake-up: the main thread has passed the shared area to this worker. */
  private onWake(): void {
    assert(Atomics.load(this.control, WORD_OWNER) === OWNER_WORKER, "a wake-up hands the area over");
    if (this.control[WORD_STATUS] === STATUS_MORE) {
      this.sendPiece();
      return;
    }
    const total = (this.control[WORD_TOTAL] as number) >>> 0;
    const length = this.control[WORD_PIECE] as number;
    if (length === total) {
      this.serve(this.data.subarray(0, total));
      return;
    }
    this.incoming ??= { whole: new Uint8Array(total), received: 0 };
    this.incoming.whole.set(this.data.subarray(0, length), this.incoming.received);
    this.incoming.received += length;
    if (this.incoming.received < total) {
      this.control[WORD_STATUS] = STATUS_MORE;
      this.returnArea();
      return;
    }
    const { whole } = this.incoming;
    this.incoming = undefined;
    this.serve(whole);
  }

  private serve(request: Uint8Array): void {
    this.run(this.answerTo(new FrameReader(request)), this.sendAnswer, this.sendError);
  }

  /** Serves a request: writes its result into `answer`. */
  private async answerTo(request: FrameReader): Promise<void> {
    this.answer.start();
    const op = request.u32();
    switch (op) {
      case OP_GET_MANY:
        return this.onPin(request, this.getMany);
      case OP_SCAN:
        return this.onPin(request, this.scan);
      case OP_SEEK_MANY:
        return this.onPin(request, this.seekMany);
      case OP_PIN:
        // The write that the main thread waits for has often ended here.
        return this.isWriting ? this.pins.pinDuringWrite(request.u32()) : this.openPin(request.u32());
      case OP_APPROXIMATE_SIZE: {
        const start = request.slice(request.u32());
        const size = await this.db.approximateSize(start, request.slice(request.u32()));
        this.answer.raw(new Uint8Array(Float64Array.of(size).buffer));
        return;
      }
      case OP_PROPERTY:
        this.answer.raw(utf8(this.db.property(utf8Decode(request.slice(request.u32())))));
        return;
      default:
        assert(false, `known op ${op}`);
    }
  }

  private onPin(request: FrameReader, read: (pin: number, request: FrameReader) => Promise<void>): Promise<void> {
    const pin = request.u32();
    return this.db.whenDurable(this.pins.exclusively(pin, () => read.call(this, pin, request)));
  }

  private async getMany(pin: number, request: FrameReader): Promise<void> {
    const count = request.u32();
    const keys = new Array<Uint8Array>(count);
    for (let i = 0; i < count; i++) keys[i] = request.viewOf(request.u32());
    const values = await (pin === PIN_NONE ? this.db.getMany(keys) : this.pins.getMany(pin, keys));
    for (const value of values) {
      if (value === undefined) this.answer.u32(NOT_FOUND);
      else this.answer.sized(value);
    }
  }

  /** Opens a pin while no native write is running. */
  private openPin(id: number): void {
    this.pins.pin(id, this.applier.lastMarker);
  }

  /**
   * Request: u32 pin, u32 flags, u32 maxItems, u32 maxBytes, sized start, sized bound. Answer: u32
   * flags, u32 count, count × (sized key, sized value); keys with their CF prefix byte. Returns the
   * entries from `start` on in the direction of the flags, up to the bound, which is exclusive
   * forward and inclusive in reverse.
   */
  private async scan(pinId: number, request: FrameReader): Promise<void> {
    const flags = request.u32();
    if ((flags & SCAN_OPEN_PIN) !== 0) this.openPin(pinId);
    const pin = this.pins.get(pinId);
    const maxItems = request.u32();
    const maxBytes = request.u32();
    const start = request.viewOf(request.u32());
    const bound = request.viewOf(request.u32());
    const cursor: Cursor = (flags & SCAN_REVERSE) !== 0 ? pin.reverse : pin.forward;
    await cursor.seek(start, (flags & SCAN_INCLUSIVE) !== 0);
    this.answer.u32(0).u32(0);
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
        this.answer.patch(0, SCAN_AT_END);
        break;
      }
      const value = cursor.take();
      this.answer.sized(key);
      if ((flags & SCAN_KEYS_ONLY) !== 0) this.answer.u32(0);
      else this.answer.sized(value);
      left--;
      // The limit counts keys without their prefix byte.
      bytes += key.length - 1 + ((flags & SCAN_KEYS_ONLY) !== 0 ? 0 : value.length);
      count++;
    }
    this.answer.patch(4, count);
  }

  /**
   * Request: u32 pin, u32 flags, u32 maxBytes, sized bound, u32 count, count × sized key. Answer: u32
   * count, count × (sized key, sized value): for each key the first entry at or after it and below
   * the bound, or an empty key if there is none; fewer if the next entry would exceed `maxBytes`.
   */
  private async seekMany(pinId: number, request: FrameReader): Promise<void> {
    const flags = request.u32();
    if ((flags & SCAN_OPEN_PIN) !== 0) this.openPin(pinId);
    const { forward } = this.pins.get(pinId);
    let room = request.u32();
    const bound = request.viewOf(request.u32());
    const count = request.u32();
    this.answer.u32(0);
    let done = 0;
    for (; done < count; done++) {
      await forward.seek(request.viewOf(request.u32()), true);
      const key = await forward.peek();
      if (key === undefined || isOutside(key, bound, false)) {
        this.answer.u32(0).u32(0);
        continue;
      }
      const value = forward.take();
      const hasValue = (flags & SCAN_KEYS_ONLY) === 0;
      room -= key.length + (hasValue ? value.length : 0);
      if (room < 0) break;
      this.answer.sized(key);
      if (hasValue) this.answer.sized(value);
      else this.answer.u32(0);
    }
    this.answer.patch(0, done);
  }

  /** Opens a pin at any time. If that fails, its reads report it. */
  private openPinSoon(id: number): void {
    if (!this.isWriting) {
      this.openPin(id);
      return;
    }
    const forget = (): void => void this.opening.delete(pinned);
    const pinned: Promise<void> = this.pins
      .exclusively(id, () => this.pins.pinDuringWrite(id))
      .catch(raiseAssertion)
      .then(forget);
    this.opening.add(pinned);
  }

  private async act(message: Action): Promise<void> {
    switch (message.kind) {
      case "open":
        return this.open(message.path, message.pinnedPath, message.options);
      case "write": {
        if (message.pin !== PIN_NONE) this.openPin(message.pin);
        this.damageWatch?.check();
        const index = BatchIndex.fromWords(message.index);
        if (index.count === 0) return this.applier.syncLog();
        this.isWriting = true;
        if (this.opening.size > 0) await Promise.all(this.opening);
        await this.applier.apply(message.representation, index, message.sync);
        this.isWriting = false;
        if (this.note?.isDueAfter(message.representation.length)) await this.note.update();
        return;
      }
      case "compact":
        await this.db.compact(message.first, message.last);
        await this.note?.update();
        return;
    }
  }

  /** After a failure, work may still be in flight, and its next native call would crash on a closed database. */
  private async close(work: ClosingWork): Promise<void> {
    if (this.running > 0) await new Promise<void>((resolve) => (this.onIdle = resolve));
    await Promise.all(this.opening);
    this.damageWatch?.stop();
    if (!this.db.isOpen) return;
    try {
      if (work === "compact") await this.db.compact(ALL_KEYS.first, ALL_KEYS.last);
      await this.awaitRecovery();
    } finally {
      await this.db.close();
      this.view?.remove();
    }
    // The log still has everything if this fails, and the next start replays it or reports why it cannot.
    if (work === "flush") await this.flushByOpening().catch(rethrowAssertion);
    if (this.opened !== undefined && !this.opened.options.readOnly) dropMarksAfterClose(this.opened.pinnedPath);
    await this.note?.update();
  }

  /**
   * After a flush or a compaction has found the disk full, RocksDB recovers in a thread of its own. A close that
   * meets this thread at work may wait for it for ever, so it waits here until no such work has run for a moment.
   */
  private async awaitRecovery(): Promise<void> {
    const count = (name: string): number => Number(this.db.property(`rocksdb.${name}`));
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
  private async flushByOpening(): Promise<void> {
    assert(this.opened !== undefined, "a database that closes was opened");
    await recoverDirectory(this.directory);
    const again = new NativeDb();
    await again.open(this.opened.pinnedPath, { ...this.opened.options, needsDriveFlush: false });
    await again.close();
  }

  private async open(path: string, pinnedPath: string, options: NativeOpenOptions): Promise<void> {
    this.directory = path;
    this.opened = { pinnedPath, options };
    if (!isCorrected(binding)) await checkAllTables(path);
    if (options.readOnly) await this.openForReading(pinnedPath, options);
    else {
      await recoverDirectory(path);
      await this.db.open(pinnedPath, options);
    }
    await this.applier.mark();
    await this.db.tryStrings(END_MARKER_KEY);
    this.damageWatch = new DamageWatch(path, (name) => this.db.property(name));
    this.note = options.readOnly ? undefined : new ManifestNote(pinnedPath);
    await this.note?.update();
    noteUse("opened");
  }

  private async openForReading(pinnedPath: string, options: NativeOpenOptions): Promise<void> {
    const state = await checkExisting(this.directory);
    try {
      this.view = await viewOf(pinnedPath, state);
      await this.db.open(this.view.path, options);
      if (!(await this.db.getMany(ALL_MARKER_KEYS)).includes(undefined)) return;
      // Only librocksdb has written this directory.
      await this.db.close();
      this.view.remove();
      this.view = await viewOf(pinnedPath, state, markersBatch());
      await this.db.open(this.view.path, options);
    } catch (error) {
      this.view?.remove();
      throw error;
    }
  }
}

function isOutside(key: Uint8Array, bound: Uint8Array, reverse: boolean): boolean {
  const order = compareBytes(key, bound);
  return reverse ? order < 0 : order >= 0;
}

function described(error: unknown, directory: string): { code: string; message: string } {
  const message = withPath(errorMessage(error), directory);
  if (error instanceof TikvError) return { code: error.code, message };
  if (message.startsWith("Corruption")) return { code: "RUTILE:Engine:Corruption", message };
  if (/lock file|LOCK/.test(message) && !lacksFiles(message)) return { code: "RUTILE:Engine:Locked", message };
  if (/^(IO error|E[A-Z]+:)/.test(message)) return { code: "RUTILE:Engine:Io", message };
  return { code: "KV:Engine:Engine", message };
}

starter().port.on("message", (start: EngineStart) => engines.add(new ServedEngine(start)));
process.on("uncaughtExceptionMonitor", (error) => {
  for (const engine of engines) engine.die(errorMessage(error));
});
process.on("exit", (code) => {
  for (const engine of engines) engine.onExit(code);
});
