/**
 * Ends the locks of transactions whose outcome is known: commits them or rolls them back. With
 * keys: those keys of one transaction (resolve_lock_lite.ts). Without: every lock in the region,
 * batch by batch.
 * Source: tikv src/storage/txn/commands/resolve_lock{,_readphase}.rs.
 */
import { ok, type Result } from "../../../base/index.js";
import type { Lock } from "../../../format/codec/index.js";
import { holdersOf, type Modify, type MvccReader, MvccTxn, type ReleasedLock } from "../../mvcc/index.js";
import type { CommandState, ProcessOutcome, TxnCommand, WriteResult } from "../command.js";
import type { TxnError } from "../errors.js";
import type { ResolveLockRequest } from "../requests.js";
import { written } from "./outcome.js";
import { invalidCommitTs, resolveKey, resolveKeys } from "./resolve_lock_lite.js";
import { scanLockedKeys } from "./scan_locks.js";
import { withReader } from "./with_reader.js";

/** Bytes of changes after which a batch is written before the next is begun. */
const RESOLVE_LOCK_WRITE_BYTES = 32 * 1024;

export const resolveLockCommand: TxnCommand<"resolveLock"> = {
  kind: "resolveLock",
  tag: "resolve_lock",
  latchKeys: ({ request, scannedKeys }) => scannedKeys ?? request.keys,
  scan(state, context) {
    const { txns } = state.request;
    const isOf = ({ startTs }: Lock): boolean => txns.has(startTs);
    return scanLockedKeys(state, context, (lock) => holdersOf(lock).some(isOf));
  },
  processWrite(state, context) {
    return withReader(context, (reader) => {
      const { scannedKeys } = state;
      if (scannedKeys === undefined) return resolveKeys(reader, state.request);
      return new BatchResolver(reader, state.request).run(scannedKeys, state);
    });
  },
};

/** Resolves one batch of locks, of many transactions. */
class BatchResolver {
  readonly modifies: Modify[] = [];
  private readonly released: ReleasedLock[] = [];
  private readonly known = new Map<bigint, bigint>();
  private writeSize = 0;

  constructor(
    private readonly reader: MvccReader,
    private readonly request: ResolveLockRequest,
  ) {}

  /** Resolves the keys until there is enough to write, and returns where to continue. */
  run(
    keys: readonly Uint8Array[],
    { resumeKey }: CommandState<"resolveLock">,
  ): Result<ProcessOutcome<"resolveLock">, TxnError> {
    for (const [index, key] of keys.entries()) {
      const held = this.reader.loadLock(key);
      const locks = held === undefined ? [] : holdersOf(held).filter((lock) => this.isOf(lock));
      const failed = locks[0] && this.resolve(key, locks[0]);
      if (failed !== undefined) return { ok: false, error: failed };
      // The next holder of the same key needs to see what this one has left.
      if (locks.length > 1) return ok(this.goOn(key));
      const next = keys[index + 1];
      if (this.writeSize >= RESOLVE_LOCK_WRITE_BYTES && next !== undefined) {
        return ok(this.goOn(next));
      }
    }
    if (resumeKey !== undefined) return ok(this.goOn(resumeKey));
    return written(this, undefined, this.released, this.knownStatus());
  }

  private goOn(resumeKey: Uint8Array): ProcessOutcome<"resolveLock"> {
    const { modifies, released, request } = this;
    const knownStatus = this.knownStatus();
    return { type: "continue", modifies, released, knownStatus, next: { request, resumeKey } };
  }

  private knownStatus(): WriteResult<undefined>["knownStatus"] {
    return [...this.known].map(([startTs, commitTs]) => ({ startTs, commitTs }));
  }

  private isOf({ startTs }: Lock): boolean {
    return this.request.txns.has(startTs);
  }

  private resolve(key: Uint8Array, { startTs }: Lock): TxnError | undefined {
    const commitTs = this.request.txns.get(startTs) ?? 0n;
    const invalid = invalidCommitTs(startTs, commitTs);
    if (invalid !== undefined) return invalid;
    const txn = new MvccTxn(startTs);
    const result = resolveKey(txn, this.reader, key, commitTs);
    if (!result.ok) return result.error;
    if (commitTs !== 0n) this.known.set(startTs, commitTs);
    this.modifies.push(...txn.modifies);
    this.writeSize += txn.writeSize;
    if (result.value !== undefined) this.released.push(result.value);
    return undefined;
  }
}
