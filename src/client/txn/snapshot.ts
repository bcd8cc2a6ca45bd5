/**
 * Reads the state of all keys at one timestamp. GC does not delete that state until close(), or until
 * the object is garbage-collected, for at most gcHoldMaxMs.
 */
import { ADMISSION } from "../admission.js";
import {
  type BytesForm,
  type Coding,
  type Form,
  JSON_TEXT,
  type JsonForm,
  TEXT,
  type TextForm,
  VALUES,
  type ValuesForm,
} from "../coding.js";
import { OF_SNAPSHOT } from "../options/rules.js";
import type { OperationOptions } from "../types.js";
import type { TxnClientContext } from "./context.js";
import { KeyReads } from "./key_reads.js";
import type { LockResolver } from "./lock/resolver.js";
import { NOTHING_WRITTEN, type ReadView } from "./own_reads.js";
import { SnapshotReader } from "./snapshot_reader.js";

/** Internal: returns the reader of `given`, if it is a snapshot of the client with these parts. */
export let readerOf: (given: unknown, parts: TxnClientContext["parts"]) => SnapshotReader | undefined;

/** A read-only view of the data at one timestamp. */
export class Snapshot<F extends Form = BytesForm> extends KeyReads<F> {
  /** Reads see everything that was committed up to this timestamp. */
  readonly ts: bigint;
  readonly #context: TxnClientContext;
  readonly #reader: SnapshotReader;
  readonly #release: () => void;

  private constructor(reader: SnapshotReader, release: () => void, context: TxnClientContext, coding: Coding<F>) {
    super(coding, context.parts, OF_SNAPSHOT);
    this.ts = reader.ts;
    this.#context = context;
    this.#reader = reader;
    this.#release = release;
  }

  static {
    readerOf = (given, parts) =>
      given instanceof Snapshot && given.#context.parts === parts ? given.#reader : undefined;
  }

  /**
   * Returns the snapshot at `ts` and holds GC back there. Throws GcTooEarly if GC has passed it.
   */
  static async at<F extends Form>(
    ts: bigint,
    context: TxnClientContext,
    resolver: LockResolver,
    coding: Coding<F>,
  ): Promise<Snapshot<F>> {
    const reader = new SnapshotReader(ts, context, resolver);
    const release = await context.gcHold.addOld(reader, ts);
    return new Snapshot(reader, release, context, coding);
  }

  /** The same snapshot, with keys and values as strings. */
  get text(): Snapshot<TextForm> {
    return new Snapshot(this.#reader, this.#release, this.#context, TEXT);
  }

  /** The same snapshot, with keys as strings and values as JSON. */
  get json(): Snapshot<JsonForm> {
    return new Snapshot(this.#reader, this.#release, this.#context, JSON_TEXT);
  }

  /** The same snapshot, with keys as strings and values that preserve Date, bytes, bigint, Map and Set. */
  get values(): Snapshot<ValuesForm> {
    return new Snapshot(this.#reader, this.#release, this.#context, VALUES);
  }

  /**
   * Allows GC to proceed, so later reads may throw GcTooEarly. Without close(), the snapshot holds back GC until the
   * snapshot object is garbage-collected.
   */
  close(): void {
    this.#release();
  }

  /** Closes the snapshot at the end of `using snapshot = await client.snapshot()`. */
  [Symbol.dispose](): void {
    this.close();
  }

  protected override readView(options: OperationOptions): ReadView {
    return {
      mode: this.#context.parts.mode,
      admission: ADMISSION,
      own: (_span, _op, look) => look(NOTHING_WRITTEN),
      reader: async () => this.#reader,
      newOp: () => this.#context.newOp(options),
    };
  }
}
