/**
 * Wraps any engine; on a test's request it fails or holds writes and fails reads. Without faults it
 * behaves like the wrapped engine, which the conformance suite checks.
 * Not here: losing unsynced writes, which MemoryDisk.crash does.
 */

import type { KeyRange } from "../../../src/base/index.js";
import type { ColdReads } from "../../../src/engine/cold/attempt.js";
import { QueuedEngine } from "../../../src/engine/queued_engine.js";
import type {
  ArenaGet,
  ArenaGetResult,
  CfName,
  Engine,
  EngineBinding,
  EngineStats,
  Iter,
  IterOptions,
  Snapshot,
} from "../../../src/engine/types.js";
import { WriteQueue } from "../../../src/engine/write_queue.js";

/** The switches of one FaultEngine. */
export class EngineFaults {
  private writeError: Error | undefined;
  private writesUntilError = 0;
  private readError: Error | undefined;
  private resumed: Promise<void> | undefined;
  private onResume: () => void = noop;

  /**
   * After `after` successful native writes, the next fails with `error` before it applies anything.
   */
  failWrite(error: Error, after = 0): void {
    this.writeError = error;
    this.writesUntilError = after;
  }

  /** Makes every point read and every new iterator throw `error`; undefined ends that. */
  failReads(error: Error | undefined): void {
    this.readError = error;
  }

  /** Makes native writes wait until `releaseWrites`: a slow disk without a clock. */
  holdWrites(): void {
    this.resumed ??= new Promise((resolve) => {
      this.onResume = resolve;
    });
  }

  /** Lets held writes continue. */
  releaseWrites(): void {
    this.resumed = undefined;
    this.onResume();
  }

  /** Called by the engine before each native write or log sync. */
  async beforeWrite(): Promise<void> {
    while (this.resumed !== undefined) await this.resumed;
    if (this.writeError === undefined) return;
    if (this.writesUntilError > 0) this.writesUntilError--;
    else throw this.writeError;
  }

  /** Called by the engine before each read. */
  beforeRead(): void {
    if (this.readError !== undefined) throw this.readError;
  }
}

function noop(): void {}

/** Owns `inner` and closes it. */
export class FaultEngine extends QueuedEngine implements Engine {
  readonly binding: EngineBinding;
  readonly description: string;
  readonly path: string;
  private readonly inner: Engine;
  private readonly faults: EngineFaults;
  protected override readonly queue: WriteQueue;
  private closed = false;

  /** `onFatal` as in EngineOptions, for injected errors; `inner` reports its own errors itself. */
  constructor(inner: Engine, faults: EngineFaults, onFatal: (error: Error) => void) {
    super();
    this.inner = inner;
    this.faults = faults;
    this.binding = inner.binding;
    this.description = `${inner.description} behind faults`;
    this.path = inner.path;
    this.queue = new WriteQueue(
      {
        apply: async (representation, sync, { index }) => {
          await faults.beforeWrite();
          await inner.writeBytes(representation, { sync, index });
        },
        syncLog: async () => {
          await faults.beforeWrite();
          await inner.sync();
        },
      },
      onFatal,
    );
  }

  get(cf: CfName, key: Uint8Array): Uint8Array | undefined {
    this.faults.beforeRead();
    return this.inner.get(cf, key);
  }

  multiGet(cf: CfName, keys: readonly Uint8Array[]): (Uint8Array | undefined)[] {
    this.faults.beforeRead();
    return this.inner.multiGet(cf, keys);
  }

  multiGetArena(request: ArenaGet): ArenaGetResult {
    this.faults.beforeRead();
    return this.inner.multiGetArena(request);
  }

  snapshot(): Snapshot {
    return new FaultSnapshot(this.inner.snapshot(), this.faults);
  }

  stats(): EngineStats {
    return { ...this.inner.stats(), ...this.queue.stats() };
  }

  approximateSize(cf: CfName, range: KeyRange): number {
    return this.inner.approximateSize(cf, range);
  }

  compact(): Promise<void> {
    return this.inner.compact();
  }

  async close(): Promise<void> {
    if (this.closed) return;
    const { snapshotsOpen, iteratorsOpen } = this.inner.stats();
    if (snapshotsOpen + iteratorsOpen === 0) {
      this.closed = true;
      await this.queue.close();
    }
    // With open handles `inner` refuses with an error that says why.
    await this.inner.close();
  }
}

class FaultSnapshot implements Snapshot {
  private readonly inner: Snapshot;
  private readonly faults: EngineFaults;

  constructor(inner: Snapshot, faults: EngineFaults) {
    this.inner = inner;
    this.faults = faults;
  }

  get cold(): ColdReads | undefined {
    return this.inner.cold;
  }

  get(cf: CfName, key: Uint8Array): Uint8Array | undefined {
    this.faults.beforeRead();
    return this.inner.get(cf, key);
  }

  multiGet(cf: CfName, keys: readonly Uint8Array[]): (Uint8Array | undefined)[] {
    this.faults.beforeRead();
    return this.inner.multiGet(cf, keys);
  }

  multiGetArena(request: ArenaGet): ArenaGetResult {
    this.faults.beforeRead();
    return this.inner.multiGetArena(request);
  }

  iterate(cf: CfName, options: IterOptions): Iter {
    this.faults.beforeRead();
    return this.inner.iterate(cf, options);
  }

  provenEmpty(cf: CfName, start: Uint8Array, end: Uint8Array): boolean {
    this.faults.beforeRead();
    return this.inner.provenEmpty(cf, start, end);
  }

  close(): void {
    this.inner.close();
  }
}
