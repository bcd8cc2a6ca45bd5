/**
 * The steps by which a region goes back to an older version: it writes the old values as new ones, so
 * that reads at older timestamps stay right. Only its own lock, on the first key that has changed,
 * says whether the flashback is under way. Each step may be repeated after a crash.
 * Source: tikv src/storage/txn/{commands,actions}/flashback_to_version*.rs.
 */
import { err, ok, type Result } from "../../../base/index.js";
import {
  hasExpired,
  keyToRaw,
  LOCK_TYPE,
  type Lock,
  newLock,
  newWrite,
  WRITE_TYPE,
  type Write,
} from "../../../format/codec/index.js";
import { holdersOf, type Modify, type MvccReader, MvccTxn, type ReleasedLock, rollbackLock } from "../../mvcc/index.js";
import { writeTypeOf } from "../actions/prewrite_txn.js";
import type { CommandState, ProcessOutcome, TxnCommand } from "../command.js";
import type { TxnError } from "../errors.js";
import type { FlashbackRequest } from "../requests.js";
import { written } from "./outcome.js";
import { LOCK_BATCH_SIZE, LOCK_SCAN_MAX } from "./scan_locks.js";
import { withReader } from "./with_reader.js";

/** Bytes of changes after which a batch is written before the next is begun. */
const WRITE_BYTES = 32 * 1024;

type State = CommandState<"flashback">;

export const flashbackCommand: TxnCommand<"flashback"> = {
  kind: "flashback",
  tag: "flashback_to_version",
  latchKeys: ({ scannedKeys }) => scannedKeys ?? [],
  scan(state, context) {
    const { commitTs, startTs, step } = state.request;
    if ((step === "write" || step === "commit") && commitTs <= startTs) {
      return err({ kind: "invalidTxnTso", startTs, commitTs });
    }
    return withReader(context, (reader) => ok(nextKeys(reader, state)));
  },
  processWrite(state, context) {
    return withReader(context, (reader) => new Flashback(reader, state).run());
  },
};

/** Returns the state with the next keys of a step; undefined: there are no more. */
function nextKeys(reader: MvccReader, { request, resumeKey }: State): State | undefined {
  const { commitTs, endKey, startTs, step, version } = request;
  const from = resumeKey ?? request.startKey;
  if (step === "rollbackLocks") {
    const isOthers = (_: Uint8Array, lock: Lock): boolean => lock.startTs !== startTs;
    const found = reader.scanLocks(from, endKey, isOthers, LOCK_BATCH_SIZE, LOCK_SCAN_MAX);
    const keys = found.locks.map(({ key }) => key);
    return stateOf(request, keys, found.hasRemaining ? found.nextKey : undefined);
  }
  if (step === "write") {
    const isChanged = (ts: bigint): boolean => ts > version && ts < commitTs;
    const found = reader.scanChanged(from, endKey, isChanged, LOCK_BATCH_SIZE, LOCK_SCAN_MAX);
    return stateOf(request, found.keys, found.nextKey);
  }
  const found = reader.scanChanged(from, endKey, (ts) => ts > version, 1, LOCK_SCAN_MAX);
  return stateOf(request, found.keys, found.keys.length > 0 ? undefined : found.nextKey);
}

function stateOf(
  request: FlashbackRequest,
  scannedKeys: readonly Uint8Array[],
  resumeKey: Uint8Array | undefined,
): State | undefined {
  if (resumeKey !== undefined) return { request, scannedKeys, resumeKey };
  return scannedKeys.length > 0 ? { request, scannedKeys } : undefined;
}

/** One batch of a step. */
class Flashback {
  readonly modifies: Modify[] = [];
  private readonly released: ReleasedLock[] = [];
  private writeSize = 0;

  constructor(
    private readonly reader: MvccReader,
    private readonly state: State,
  ) {}

  run(): Result<ProcessOutcome<"flashback">, TxnError> {
    const { request, resumeKey, scannedKeys = [] } = this.state;
    for (const [index, key] of scannedKeys.entries()) {
      if (!this.change(key)) return written(this, "notPrepared");
      const next = scannedKeys[index + 1];
      if (this.writeSize >= WRITE_BYTES && next !== undefined) return ok(this.goOn(next));
    }
    if (resumeKey !== undefined) return ok(this.goOn(resumeKey));
    const { value } = written(this, undefined, this.released);
    return ok({ ...value, frees: request.step !== "write" });
  }

  private goOn(resumeKey: Uint8Array): ProcessOutcome<"flashback"> {
    const { modifies, released, state } = this;
    const next = { request: state.request, resumeKey };
    const outcome = { type: "continue", modifies, released, knownStatus: [], next } as const;
    return state.request.step === "write" ? { ...outcome, frees: false } : outcome;
  }

  /** Returns false if the flashback was not prepared. */
  private change(key: Uint8Array): boolean {
    const { startTs, step } = this.state.request;
    const lock = this.reader.loadLock(key);
    const isOwn = lock?.startTs === startTs;
    switch (step) {
      case "rollbackLocks":
        if (lock !== undefined && !isOwn) this.rollBack(key, lock);
        return true;
      case "lock":
        if (!isOwn) this.lock(key);
        return true;
      case "write":
        // The key with the lock is written when that is committed.
        if (!isOwn) this.restore(key);
        return true;
      case "commit":
        return isOwn ? this.commit(key, lock) : this.isCommitted(key);
    }
  }

  private rollBack(key: Uint8Array, lock: Lock): void {
    for (const holder of holdersOf(lock)) {
      const txn = new MvccTxn(holder.startTs);
      // All holders go, so each is rolled back as if it were alone.
      const last = rollbackLock(txn, this.reader, key, holder, { collapse: true });
      if (last !== undefined) this.released.push(last);
      this.take(txn);
    }
  }

  private lock(key: Uint8Array): void {
    const { startTs } = this.state.request;
    const txn = new MvccTxn(startTs);
    const old = this.oldPut(key);
    const expiresTs = old?.expiresTs ?? 0n;
    const shortValue = this.copied(txn, key, old);
    const type = old === undefined ? LOCK_TYPE.delete : LOCK_TYPE.put;
    txn.putLock(key, newLock({ type, primary: keyToRaw(key), startTs, ttl: 0n, shortValue, expiresTs }));
    this.take(txn);
  }

  private restore(key: Uint8Array): void {
    const { commitTs, startTs } = this.state.request;
    const txn = new MvccTxn(startTs);
    const old = this.oldPut(key);
    const expiresTs = old?.expiresTs ?? 0n;
    const shortValue = this.copied(txn, key, old);
    const type = old === undefined ? WRITE_TYPE.delete : WRITE_TYPE.put;
    txn.putWrite(key, commitTs, newWrite({ type, startTs, shortValue, expiresTs }));
    this.take(txn);
  }

  /**
   * Returns the Put that comes back. It keeps its expiry, as a key that has not changed does: a flashback
   * does not turn back the clock.
   */
  private oldPut(key: Uint8Array): Write | undefined {
    const { startTs, version } = this.state.request;
    const old = this.reader.getWrite(key, version)?.write;
    return old === undefined || hasExpired(old, startTs) ? undefined : old;
  }

  /** Writes a long value again, under the start_ts of the flashback; returns a short one. */
  private copied(txn: MvccTxn, key: Uint8Array, old: Write | undefined): Uint8Array | undefined {
    if (old === undefined || old.shortValue !== undefined) return old?.shortValue;
    txn.putValue(key, txn.startTs, this.reader.loadData(key, old));
    return undefined;
  }

  private commit(key: Uint8Array, lock: Lock): true {
    const { commitTs, startTs } = this.state.request;
    const txn = new MvccTxn(startTs);
    const { expiresTs, shortValue } = lock;
    txn.putWrite(key, commitTs, newWrite({ type: writeTypeOf(lock), startTs, shortValue, expiresTs }));
    this.released.push(txn.unlockKey(key, false, commitTs));
    this.take(txn);
    return true;
  }

  /** Whether an earlier request has finished the flashback. */
  private isCommitted(key: Uint8Array): boolean {
    const { commitTs, startTs } = this.state.request;
    const found = this.reader.seekWrite(key, commitTs);
    return found?.commitTs === commitTs && found.write.startTs === startTs;
  }

  private take(txn: MvccTxn): void {
    this.modifies.push(...txn.modifies);
    this.writeSize += txn.writeSize;
  }
}
