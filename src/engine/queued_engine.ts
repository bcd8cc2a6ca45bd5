/**
 * The writing methods that all engines share: batches are built in memory and submitted to the
 * engine's write queue. Not here: the native write, and reads. Hot path.
 */
import type { WriteBatch, WriteObserver, WriteOptions } from "./types.js";
import { WriteBatchBuilder } from "./write_batch.js";
import type { WriteQueue } from "./write_queue.js";

/** Implements the writing methods of Engine in types.ts. */
export abstract class QueuedEngine {
  protected abstract readonly queue: WriteQueue;

  newWriteBatch(): WriteBatch {
    return new WriteBatchBuilder();
  }

  write(batch: WriteBatch, options: WriteOptions): Promise<void> {
    return this.queue.submit(batch.bytes(), options);
  }

  writeBytes(representation: Uint8Array, options: WriteOptions): Promise<void> {
    return this.queue.submit(representation, options);
  }

  observeWrites(observer: WriteObserver): () => void {
    return this.queue.observe(observer);
  }

  sync(): Promise<void> {
    return this.queue.sync();
  }
}
