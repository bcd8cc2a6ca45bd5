/** `rutile ctl` mvcc, locks, resolve-locks, txn: transactions and their locks. */

import type { Command } from "commander";
import { EMPTY_BYTES, errorMessage, fromHex, type KeyRange, LOGICAL_BITS, rethrowAssertion } from "../../base/index.js";
import type { LockView, TxnAdmin } from "../../client/internal.js";
import { wireKeyOf } from "../../format/codec/index.js";
import { kvrpcpb, toBigInt } from "../../format/pb/index.js";
import type { ClientTls } from "../../rpc/tls/index.js";
import { ClusterKinds, mustPd, timeOf } from "../../tools/import_export/index.js";
import { noteNamedLocks } from "../work/lock.js";
import { bytesOf, countFrom, keyOf, rangeOfKey, timestampOf } from "./arguments.js";
import { ARRAY_HELP, type ArrayFlags, keyNamed, keysNamed, NO_ARRAY_HELP, prefixOption } from "./array_keys.js";
import type { CtlContext } from "./context.js";
import { type Row, table } from "./output.js";

const MVCC_HELP = `
Prints the lock of a key, then its versions, newest first. A version is visible to
reads at or above its commit_ts; a "Put" has a value, a "Del" deleted the key, a "Lock" and a "Rollback"
changed nothing. An expired "Put" counts as a "Del". For pessimistic locks that exist only in the
leader's memory, see ctl locks.`;

const LOCKS_HELP = `
A lock exists from the prewrite of its transaction until the commit; a pessimistic lock exists from the time
it is requested. A negative left_ms means that the lock's client no longer keeps it alive, so any other client
may end its transaction. For the named locks of db.lock(), see ctl lock.

Examples:
  rutile ctl locks                                   locks of all transactions that began before now
  rutile ctl locks account/ account0 --limit 20      locks in a range of keys
  rutile ctl locks --before 470629388536250369       locks that hold back a safe point`;

const RESOLVE_HELP = `
Checks the primary of each lock to find out how its transaction ended. Locks of committed transactions are
committed, and locks of rolled-back or expired transactions are removed. Locks of live transactions are kept, and
the oldest live transaction is printed. This is safe at any time: clients do the same when they encounter a lock.`;

interface LocksFlags extends ArrayFlags {
  readonly prefix?: readonly Uint8Array[];
  readonly before?: bigint;
  readonly limit: number;
}

/** Adds the commands to `ctl`. */
export function addTxnCommands(ctl: Command, context: CtlContext): void {
  ctl
    .command("mvcc")
    .description("shows all versions of a transactional key, and its lock")
    .argument("<key>", "the key as clients see it; 0x… for hex", keyOf)
    .option("--array", ARRAY_HELP)
    .option("--no-array", NO_ARRAY_HELP)
    .addHelpText("after", MVCC_HELP)
    .action((given: Uint8Array, flags: ArrayFlags) =>
      context.withTxn(async (admin) => {
        const key = keyNamed(given, flags);
        const rows = mvccRows(await admin.mvcc(key), context);
        if (rows.length > 0) return context.print(rows);
        const kinds = await ClusterKinds.of(await context.rawOptions());
        const isRaw = await kinds.seemsToHaveRaw(rangeOfKey(key));
        const raw = "this is a raw key, which has no versions; ctl get --no-txn prints its value";
        context.missing(isRaw ? raw : "nothing is stored under this key", []);
      }),
    );
  ctl
    .command("locks")
    .description("lists the locks of transactions, in key order")
    .argument("[start]", "first key (default: from the beginning)", bytesOf)
    .argument("[end]", "end key, exclusive (default: to the end)", bytesOf)
    .addOption(prefixOption())
    .option(
      "--before <timestamp>",
      "only locks of transactions that began at or before this timestamp (default: now)",
      timestampOf,
    )
    .option("--limit <count>", "most locks", countFrom(1), 100)
    .option("--array", ARRAY_HELP)
    .option("--no-array", NO_ARRAY_HELP)
    .addHelpText("after", LOCKS_HELP)
    .action((start = EMPTY_BYTES, end = EMPTY_BYTES, flags: LocksFlags) =>
      context.withTxn(async (admin, now) => {
        const locksIn = (range: KeyRange) => admin.locks(range.start, range.end, flags.before ?? now);
        const keys = keysNamed({ start, end, prefix: flags.prefix }, flags);
        const rows = async function* (): AsyncGenerator<Row> {
          for await (const lock of keys.read(locksIn)) yield lockRow(lock, now, context.showKey);
        };
        await context.printUpTo(flags.limit, rows());
        await noteNamedLocks(context);
      }),
    );
  ctl
    .command("resolve-locks")
    .description("resolves the locks of dead transactions")
    .option(
      "--before <timestamp>",
      "only transactions that began at or before this timestamp (default: now)",
      timestampOf,
    )
    .addHelpText("after", RESOLVE_HELP)
    .action((flags: { before?: bigint }) =>
      context.withTxn((admin, now) => resolve(context, admin, flags.before ?? now)),
    );
  ctl
    .command("txn")
    .description("shows transactions on each store: commands, lock waits, GC, max_ts, resolved_ts, contended keys")
    .action(() =>
      context.guard(() =>
        context.usePd(async (pd) => {
          const stores = mustPd(await pd.getAllStores(false));
          const reports = await Promise.all(stores.map(({ id, statusAddress }) => reportOf(id, statusAddress, pd.tls)));
          printReports(context, reports);
        }),
      ),
    );
}

function printReports(context: CtlContext, reports: readonly StoreReport[]): void {
  const shown = reports.map(({ contended, row }) => ({
    ...row,
    contended_keys: contended.map(({ key, ...counts }) => ({
      key: context.showWireKey(wireKeyOf(fromHex(key))),
      ...counts,
    })),
  }));
  const keys = shown.flatMap(({ contended_keys }) => contended_keys);
  keys.sort((a, b) => b.conflicts + b.waits - a.conflicts - a.waits);
  const below = keys.length === 0 ? "" : `\n\nThe most contended keys:\n${table(keys)}`;
  context.printOne(table(reports.map(({ row }) => row)) + below, shown);
}

async function resolve(context: CtlContext, admin: TxnAdmin, maxTs: bigint): Promise<void> {
  const { oldestAlive, regions, resolvedLocks } = await admin.resolve(maxTs);
  context.print([
    {
      regions,
      resolved_locks: resolvedLocks,
      oldest_alive: oldestAlive?.toString(),
      alive_since: oldestAlive === undefined ? undefined : timeOf(oldestAlive),
    },
  ]);
}

type Show = (bytes: Uint8Array) => string;

function lockRow(lock: LockView, now: bigint, show: Show): Row {
  const ageMs = Number((now >> LOGICAL_BITS) - (lock.startTs >> LOGICAL_BITS));
  return {
    key: show(lock.key),
    primary: show(lock.primary),
    start_ts: lock.startTs.toString(),
    since: timeOf(lock.startTs),
    kind: lock.isPessimistic ? "pessimistic" : lock.isAsync ? "async commit" : "prewrite",
    ttl_ms: Number(lock.ttlMs),
    left_ms: Number(lock.ttlMs) - ageMs,
  };
}

/** Returns what the note of a lock or a version says about its expiry. */
function expiryNote(expiresTs: bigint): string {
  return expiresTs === 0n ? "" : `, expires at ${expiresTs} (${timeOf(expiresTs)})`;
}

export function mvccRows(info: kvrpcpb.IMvccInfo, { showCell, showWireKey }: CtlContext): Row[] {
  const { lock, values = [], writes = [] } = kvrpcpb.MvccInfo.create(info);
  const long = new Map(
    values.map((item) => {
      const { startTs, value } = kvrpcpb.MvccValue.create(item);
      return [toBigInt(startTs), value] as const;
    }),
  );
  const rows: Row[] = [];
  if (lock) {
    const { expiresTs, primary, shortValue, startTs, ttl, type } = kvrpcpb.MvccLock.create(lock);
    const value = shortValue.length > 0 ? shortValue : long.get(toBigInt(startTs));
    rows.push({
      what: "lock",
      start_ts: toBigInt(startTs).toString(),
      commit_ts: undefined,
      kind: kvrpcpb.Op[type],
      value: value === undefined ? undefined : showCell(value),
      note: `primary ${showWireKey(primary)}, ttl ${toBigInt(ttl)} ms${expiryNote(toBigInt(expiresTs))}`,
    });
  }
  for (const write of writes) {
    const { commitTs, expiresTs, shortValue, startTs, type } = kvrpcpb.MvccWrite.create(write);
    const value = shortValue.length > 0 ? shortValue : long.get(toBigInt(startTs));
    const isPut = type === kvrpcpb.Op.Put;
    rows.push({
      what: "version",
      start_ts: toBigInt(startTs).toString(),
      commit_ts: toBigInt(commitTs).toString(),
      kind: kvrpcpb.Op[type],
      value: isPut ? showCell(value ?? shortValue) : undefined,
      note: timeOf(toBigInt(commitTs))?.concat(expiryNote(toBigInt(expiresTs))),
    });
  }
  return rows;
}

interface StoreReport {
  readonly row: Row;
  readonly contended: readonly {
    key: string;
    conflicts: number;
    waits: number;
    quiet_ms: number;
  }[];
}

interface TxnPage {
  readonly contended_keys: StoreReport["contended"];
  readonly commands: { readonly running: number };
  readonly latches: { readonly waiting: number };
  readonly lock_waits: readonly object[];
  readonly deadlocks: { readonly role: string };
  readonly pessimistic_locks_in_memory: { readonly count: number };
  readonly gc: { readonly safe_point: string | null };
  readonly max_ts: string;
  readonly resolved_ts: { readonly min: string | null };
}

/** Returns what a store's status page says about transactions. */
async function reportOf(store: number, statusAddress: string, tls: ClientTls | undefined): Promise<StoreReport> {
  const report = (page: TxnPage | undefined, problem?: string): StoreReport => ({
    contended: page?.contended_keys ?? [],
    row: {
      store,
      running: page?.commands.running,
      latch_waits: page?.latches.waiting,
      lock_waits: page?.lock_waits.length,
      memory_locks: page?.pessimistic_locks_in_memory.count,
      detector: page?.deadlocks.role,
      max_ts: page?.max_ts,
      resolved_ts: page?.resolved_ts.min ?? undefined,
      gc_safe_point: page?.gc.safe_point ?? undefined,
      problem,
    },
  });
  if (statusAddress === "") return report(undefined, "no status address");
  try {
    const { askHttp } = await import("../../rpc/tls/index.js");
    const answer = await askHttp(statusAddress, "/txn", {}, tls);
    if (!answer.ok) return report(undefined, `${answer.status} ${answer.text}`);
    return report(JSON.parse(answer.text) as TxnPage);
  } catch (error) {
    rethrowAssertion(error);
    return report(undefined, `${statusAddress}: ${errorMessage(error)}`);
  }
}
