/** The public interface of a watch: an async iterator of changes, decoded by a view. */

import { reportedElsewhere } from "../../base/index.js";
import { ADMISSION } from "../admission.js";
import { type Coding, type Form, keyFor, UndecodableError } from "../coding.js";
import { hiddenIn } from "../txn/internal_keys.js";
import { toWatchCall, type WatchArguments } from "./arguments.js";
import type { OpenWatch } from "./open_watch.js";
import type { WatchPlan, WireChange } from "./types.js";
import type { Watches } from "./watches.js";

/** A committed change to one key, an expiry, or, with `initial`, a pair that existed when the watch began. */
export type Change<K = Uint8Array, V = Uint8Array> = (
  | { readonly type: "put"; readonly value: V }
  | { readonly type: "delete"; readonly value: undefined }
) & {
  readonly key: K;
  /** The key's value just before the change; undefined if it had none, and for the pairs that `initial` reports. */
  readonly previous: V | undefined;
  /** The bytes of the previous value, present only if the view cannot decode them. `previous` is then undefined. */
  readonly previousBytes?: Uint8Array;
  /**
   * The timestamp of the commit or of the expiry. The pairs that `initial` reports have the timestamp at which the
   * watch began.
   */
  readonly timestamp: bigint;
};

/** The changes to a set of keys, in commit order. Leaving a loop over the watch ends the watch. */
export interface Watch<K = Uint8Array, V = Uint8Array> extends AsyncIterableIterator<Change<K, V>>, AsyncDisposable {
  /**
   * Resolves with the timestamp after which the watch reports changes. Every write that any client begins from then on
   * is reported. Writes by the watch's own client are reported from the moment watch() is called.
   */
  readonly ready: Promise<bigint>;
  /**
   * The reader has received all changes up to this timestamp, so another watch can resume by passing it as `since`. The
   * checkpoint stays below a transaction's timestamp until the last change of that transaction is delivered, and it
   * advances even while nothing changes: each second while the program reads it, and otherwise at least once a minute.
   * It is undefined before the watch has begun, and until `initial` is complete.
   */
  readonly checkpoint: bigint | undefined;
  /** The checkpoint as a decimal string, which can be stored in JSON and which `since` also accepts. */
  readonly checkpointText: string | undefined;
  next(): Promise<IteratorResult<Change<K, V>, undefined>>;
  /** Ends the watch, even while a call to next() is pending. */
  return(): Promise<IteratorResult<Change<K, V>, undefined>>;
}

interface WatchMode extends Pick<WatchPlan, "keepsNoCheckpoint"> {
  /**
   * Whether a program has called watch(). It then counts as a waiting call until it is ready, and skips the keys of
   * locks and queues.
   */
  readonly isOfProgram?: boolean;
  /** Runs while the watch begins. If it finds an error, the watch ends with that before it reports anything. */
  readonly findRefusal?: () => Promise<Error | undefined>;
  /** Runs before each change is reported. If it finds an error, the watch ends with that instead. */
  readonly findObjection?: (change: Change<unknown, unknown>) => Promise<Error | undefined> | undefined;
}

interface Source<T> {
  readonly ready: Promise<bigint>;
  readonly changes: AsyncGenerator<T, void>;
  checkpoint(): bigint | undefined;
  close(): void;
}

function sourceOf<F extends Form>(
  watches: Watches,
  coding: Coding<F>,
  given: WatchArguments,
  { findObjection, findRefusal, isOfProgram, ...watchMode }: WatchMode,
): Source<Change<unknown, unknown>> {
  const { mode } = watches;
  const { givesArrays, plan } = toWatchCall(mode, given);
  const leave = isOfProgram === true ? ADMISSION.enter("watch") : undefined;
  const isHidden = isOfProgram === true ? hiddenIn(plan.range, mode, {}) : undefined;
  let watch: OpenWatch;
  try {
    watch = watches.begin({ isHidden, ...plan, ...watchMode });
  } catch (error) {
    leave?.();
    throw error;
  }
  // Assertions: the reader of the watch gets the same error.
  if (leave !== undefined) watch.ready.then(leave, leave);
  // An undecodable previous value must not fail the change, because the reader may never have needed that value.
  const readPrevious = (bytes: Uint8Array | undefined, key: Uint8Array) => {
    try {
      return { previous: bytes && coding.value(bytes, key, mode) };
    } catch (error) {
      if (!(error instanceof UndecodableError)) throw error;
      return { previous: undefined, previousBytes: bytes };
    }
  };
  const read = ({ key, previous, timestamp, value }: WireChange): Change<unknown, unknown> =>
    ({
      type: value === undefined ? "delete" : "put",
      key: keyFor(coding, key, mode, givesArrays),
      value: value && coding.value(value, key, mode),
      ...readPrevious(previous, key),
      timestamp,
    }) as Change<unknown, unknown>;
  const source = {
    ready: watch.ready,
    changes: watch.changes(read),
    checkpoint: () => watch.readCheckpoint(),
    close: () => watch.close(),
  };
  const checked = findObjection ? unlessObjected(source, findObjection) : source;
  return findRefusal ? unlessRefused(checked, findRefusal()) : checked;
}

function unlessObjected<T>(source: Source<T>, find: (change: T) => Promise<Error | undefined> | undefined): Source<T> {
  let isHolding = false;
  let checkpoint: bigint | undefined;
  async function* changes(): AsyncGenerator<T, void> {
    for await (const change of source.changes) {
      isHolding = true;
      const error = await find(change);
      if (error !== undefined) {
        source.close();
        throw error;
      }
      isHolding = false;
      yield change;
    }
  }
  // The source counts a change as delivered while it is held here.
  return {
    ...source,
    changes: changes(),
    checkpoint() {
      if (!isHolding) checkpoint = source.checkpoint();
      return checkpoint;
    },
  };
}

function unlessRefused<T>(source: Source<T>, refusal: Promise<Error | undefined>): Source<T> {
  const accepted = refusal.then((error) => {
    if (error === undefined) return;
    source.close();
    throw error;
  });
  const ready = accepted.then(() => source.ready);
  ready.catch(reportedElsewhere);
  async function* changes(): AsyncGenerator<T, void> {
    await accepted;
    yield* source.changes;
  }
  return { ...source, ready, changes: changes() };
}

/** A source for a refused call. As with a scan, the error is thrown to the code that iterates. */
function refusedSource<T>(error: unknown): Source<T> {
  const ready = Promise.reject<bigint>(error);
  ready.catch(reportedElsewhere);
  async function* changes(): AsyncGenerator<T, void> {
    yield await Promise.reject<T>(error);
  }
  return { ready, changes: changes(), checkpoint: () => undefined, close: () => {} };
}

/** Begins a watch for a view. If a function gives the arguments, its error is thrown as that of a wrong argument is. */
export function beginWatch<F extends Form>(
  watches: Watches,
  coding: Coding<F>,
  given: WatchArguments | (() => WatchArguments),
  watchMode: WatchMode = {},
): Watch<unknown, unknown> {
  type Step = Promise<IteratorResult<Change<unknown, unknown>, undefined>>;
  let source: Source<Change<unknown, unknown>>;
  try {
    source = sourceOf(watches, coding, typeof given === "function" ? given() : given, watchMode);
  } catch (error) {
    // Assertions: the reader of the watch gets it.
    source = refusedSource(error);
  }
  const watch: Watch<unknown, unknown> = {
    ready: source.ready,
    get checkpoint() {
      return source.checkpoint();
    },
    get checkpointText() {
      return source.checkpoint()?.toString();
    },
    next: () => source.changes.next() as Step,
    return: () => {
      source.close();
      return source.changes.return() as Step;
    },
    [Symbol.asyncIterator]: () => watch,
    [Symbol.asyncDispose]: async () => void (await watch.return()),
  };
  return watch;
}
