/** Reads that need a snapshot only while they run. */
import type { Engine, Snapshot } from "../../../engine/index.js";

/** Runs `read` on a snapshot that is closed afterwards. */
export function withSnapshot<T>(engine: Engine, read: (snapshot: Snapshot) => T): T {
  const snapshot = engine.snapshot();
  try {
    return read(snapshot);
  } finally {
    snapshot.close();
  }
}
