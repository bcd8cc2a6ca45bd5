/**
 * The store's engine with synchronous reads, and writes that call back. Callbacks instead of
 * promises allow the simulator to delay and drop completions on virtual time.
 *
 * Not here: failures. A failed write or sync ends the process (engine `onFatal`) and never calls
 * back, because nothing may be acknowledged after it.
 */
import type { BatchIndex, Engine } from "../../../engine/index.js";

export interface EnginePort {
  /** For reads, snapshots, sizes and batch builders. Do not call its write methods directly. */
  readonly engine: Engine;
  /**
   * Submits a write batch representation, which is copied before the call returns. Writes take
   * effect in the order of the calls. `onDone` is called when the write is applied; with `sync`,
   * when it and all earlier writes are durable. It is never called from inside `write`. No read sees
   * a write with `sync` before it is durable. With `index`, the engine need not walk the batch.
   */
  write(representation: Uint8Array, sync: boolean, onDone: () => void, index?: BatchIndex): void;
}

/**
 * Returns the port of a real engine. `onFatal` gets the errors of refused writes; the engine
 * reports its own failures itself.
 */
export function enginePort(engine: Engine, onFatal: (error: Error) => void): EnginePort {
  return {
    engine,
    write(representation, sync, onDone, index) {
      engine.writeBytes(representation, { sync, index }).then(onDone, onFatal);
    },
  };
}
