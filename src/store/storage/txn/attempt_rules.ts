/** Runs the rules of a command once, without the disk (engine/cold). Hot path. */
import { EMPTY_BYTES } from "../../../base/index.js";
import { raiseAssertion } from "../../../base/timers/index.js";
import { attempt, Miss } from "../../../engine/index.js";
import type { MvccSnapshot } from "../../mvcc/index.js";
import type { ProcessContext, TxnCommand, TxnCommandKind } from "../../txn/index.js";
import { attemptCounted } from "./snapshot.js";
import type { Member } from "./task.js";

type Ruling<K extends TxnCommandKind> = ReturnType<TxnCommand<K>["processWrite"]>;

/** Most records of each key that are fetched ahead for a command that keeps missing. */
const VERSIONS_MAX = 64;
/** An ordinary prewrite of many keys misses their range first, and then their newest versions. */
const USUAL_MISSES_MAX = 2;

/** Returns what the rules decide. After a Miss nothing is left of the run. */
export function attemptRules<K extends TxnCommandKind>(
  { state, task }: Member<K>,
  context: ProcessContext,
): Ruling<K> | Miss {
  const { snapshot, statistics } = context;
  let ruling = undefined as Ruling<K> | undefined;
  const result = attemptCounted(snapshot, statistics, () => {
    ruling = task.command.processWrite(state, context) as Ruling<K>;
    return ruling;
  });
  task.misses = result instanceof Miss ? task.misses + 1 : 0;
  if (!(result instanceof Miss)) return result;
  if (ruling?.ok === true && ruling.value.type === "write") {
    for (const guard of ruling.value.guards) guard.release();
  }
  // Rules may give up at the first record that seems to be missing. That would take a run for each key.
  if (task.misses > USUAL_MISSES_MAX)
    askForAll(snapshot, state.scannedKeys ?? task.keys, Math.min(2 ** task.misses, VERSIONS_MAX));
  return result;
}

function askForAll(snapshot: MvccSnapshot, keys: readonly Uint8Array[], versions: number): void {
  const read = (): void => {
    snapshot.multiGet("lock", keys);
    for (const key of keys) {
      const cursor = snapshot.cursor("write", { lower: key, upper: EMPTY_BYTES });
      try {
        if (cursor.seekToFirst()) cursor.take(versions, Number.POSITIVE_INFINITY);
      } finally {
        cursor.close();
      }
    }
  };
  try {
    attempt(snapshot, read, versions + 1);
  } catch (error) {
    raiseAssertion(error);
    // Damaged data: if the rules need it, they meet it themselves.
  }
}
