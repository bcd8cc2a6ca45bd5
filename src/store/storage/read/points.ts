/**
 * Point reads of transactions; synchronous while the leader holds its lease and memory has the data.
 * The steps before the data are in prepare.ts, ranges in scan.ts.
 * Source: tikv src/storage/mod.rs get, batch_get.
 */

import { ok } from "../../../base/index.js";
import { MvccReader, PointGetter, type ReadPair, type ReadPoint, Statistics } from "../../mvcc/index.js";
import type { MvccInfo } from "../../txn/index.js";
import { TURN_KEYS_MAX } from "../read_pool.js";
import { keysFailure, placeFailure } from "../region/key_check.js";
import { failed } from "../txn/errors.js";
import { TxnSnapshot } from "../txn/snapshot.js";
import type { ExecDetails, GetResult, TxnContext, TxnPair, TxnReply } from "../txn/types.js";
import type { TxnPoints } from "./many_points.js";
import { answered, type ReadPreparer, type ReadPreparerDeps, readPointOf, refuseRead, unwrap } from "./prepare.js";
import { atPresentIfNeeded, batchReply } from "./present.js";
import { ReadRun } from "./run.js";
import type { TxnScans } from "./scan.js";

type MaybePromise<T> = T | Promise<T>;

/** Returns the read of one snapshot, which runs again after each wait for the disk. */
type UseGetter<T> = (getter: PointGetter, view: TxnSnapshot, point: ReadPoint) => () => TxnReply<T>;

type GetterOptions = { readonly keyOnly: boolean };

const NOT_FOUND: TxnReply<GetResult> = ok({ value: undefined, commitTs: 0n });

/** Keys whose values, which may be large, are read together under a bound. */
const BOUNDED_KEYS = 8;

function getUpTo(getter: PointGetter, keys: readonly Uint8Array[], bytesMax: number): (ReadPair | undefined)[] {
  if (bytesMax === Number.POSITIVE_INFINITY) return getter.getMany(keys);
  const pairs: (ReadPair | undefined)[] = [];
  for (let bytes = 0; pairs.length < keys.length && bytes <= bytesMax;) {
    for (const pair of getter.getMany(keys.slice(pairs.length, pairs.length + BOUNDED_KEYS))) {
      pairs.push(pair);
      if (pair !== undefined && "value" in pair) bytes += pair.value.length;
    }
  }
  return pairs;
}

export class TxnReads {
  constructor(
    private readonly deps: ReadPreparerDeps,
    private readonly preparer: ReadPreparer,
    private readonly scans: TxnScans,
    /** Absent: the getter reads all keys. */
    private readonly points: TxnPoints | undefined,
  ) {}

  get(
    ctx: TxnContext,
    key: Uint8Array,
    version: bigint,
    details: ExecDetails,
    keyOnly = false,
  ): MaybePromise<TxnReply<GetResult>> {
    const run = new ReadRun(this.deps, "get", ctx, [key], details);
    return this.point(run, version, { keyOnly }, (getter) => () => {
      const pair = getter.get(key);
      if (pair === undefined) return NOT_FOUND;
      if ("error" in pair) return failed(pair.error);
      const { commitTs, expiresTs, value } = pair;
      return ok(expiresTs === undefined ? { value, commitTs } : { value, commitTs, expiresTs });
    });
  }

  batchGet(
    ctx: TxnContext,
    keys: readonly Uint8Array[],
    version: bigint,
    details: ExecDetails,
    bytesMax = Number.POSITIVE_INFINITY,
  ): MaybePromise<TxnReply<readonly TxnPair[]>> {
    const run = new ReadRun(this.deps, "batch_get", ctx, keys, details);
    if (keys.length > TURN_KEYS_MAX) return this.scans.batchGet(run, keys, version);
    return this.point<readonly TxnPair[]>(run, version, { keyOnly: false }, (getter, view, point) => {
      const fromKernel = this.points?.batchRead(view, point, keys, details.statistics, bytesMax);
      return () => {
        const pairs = fromKernel?.() ?? getUpTo(getter, keys, bytesMax);
        return batchReply(pairs.filter((pair): pair is ReadPair => pair !== undefined));
      };
    });
  }

  /**
   * Returns everything that is stored of a key. It has no timestamp, so no max_ts is raised and no
   * memory lock checked.
   */
  async mvccByKey(ctx: TxnContext, key: Uint8Array): Promise<TxnReply<MvccInfo>> {
    const refused = refuseRead(this.deps, "key_mvcc", ctx, []);
    if (refused !== undefined) return refused;
    const { kv } = this.deps;
    return unwrap<MvccInfo>(
      kv.read({ ...ctx, staleRead: false }, (peer) => {
        const problem = keysFailure([key], peer);
        if (problem !== undefined) return problem;
        const snapshot = kv.snapshot(peer);
        return kv.waits.read(snapshot, kv.waits.deadlineOf(ctx), () => {
          const reader = new MvccReader(new TxnSnapshot(snapshot), new Statistics());
          try {
            return answered<MvccInfo>(ok(reader.mvccInfo(key)));
          } finally {
            reader.close();
          }
        });
      }),
    );
  }

  private point<T>(
    run: ReadRun,
    version: bigint,
    options: GetterOptions,
    use: UseGetter<T>,
  ): MaybePromise<TxnReply<T>> {
    const { ctx, tag, keys } = run;
    const refused = refuseRead(this.deps, tag, ctx, keys);
    if (refused !== undefined) return refused;
    if (!ctx.isOwnClient) this.deps.readers.note(version);
    const reply = atPresentIfNeeded(this.deps, version, (ts) => this.pointAt(run, ts, options, use));
    if (reply instanceof Promise) return reply.then((settled) => run.end(settled));
    return run.end(reply);
  }

  private pointAt<T>(
    run: ReadRun,
    version: bigint,
    options: GetterOptions,
    use: UseGetter<T>,
  ): MaybePromise<TxnReply<T>> {
    const { ctx, keys } = run;
    return this.preparer.raised<T>(ctx, version, () => {
      const point = readPointOf(ctx, version);
      const blocked = this.preparer.blocked(run, point, { keys });
      if (blocked !== undefined) return blocked;
      const opened = this.preparer.open<TxnReply<T>>(
        ctx,
        version,
        { keys },
        {
          outside: (peer) => placeFailure(this.deps.kv, keys, peer, ctx.span),
          onBlocked: (lock) => answered<T>(failed({ kind: "keyIsLocked", lock })),
          use: (snapshot) => {
            run.onSnapshot(snapshot.peer);
            const view = new TxnSnapshot(snapshot, ctx.fillCache);
            const getter = new PointGetter(view, run.details.statistics, point, options);
            const { refused } = getter;
            const read = refused === undefined ? use(getter, view, point) : () => failed(refused);
            return run.read(snapshot, () => answered(readWith(getter, read)));
          },
        },
      );
      return unwrap(opened);
    });
  }
}

/** Reads, and closes the cursor that the getter has opened. */
function readWith<T>(getter: PointGetter, use: () => TxnReply<T>): TxnReply<T> {
  try {
    return use();
  } finally {
    getter.close();
  }
}
