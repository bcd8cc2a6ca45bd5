/** The states from which a call reads a collection: the present one, that of a snapshot, or that of a transaction. */
import { reportedElsewhere } from "../../../base/index.js";
import type { Lookups } from "../../../rpc/link/index.js";
import { ADMISSION } from "../../admission.js";
import { mapKey } from "../../arguments.js";
import { BYTES, type BytesForm, type Coding } from "../../coding.js";
import type { WireRange } from "../../key_mode.js";
import { RESPONSE_BYTES } from "../../options/client.js";
import { type PagePair, type ReadPage, type ScanPlan, scanPages } from "../../region/scan.js";
import { type LookedUp, pagedSnapshot } from "../../txn/direct/first_page.js";
import { withJobs } from "../../txn/internal_keys.js";
import type { OpenTransaction } from "../../txn/open_transaction.js";
import { NOTHING_WRITTEN, type ReadView, readMany, readRange } from "../../txn/own_reads.js";
import { countKeys } from "../../txn/range_keys.js";
import type { SnapshotReader } from "../../txn/snapshot_reader.js";
import { sumRange } from "../../txn/sums/range_sum.js";
import type { OperationOptions } from "../../types.js";
import type { CollectionStore } from "../store.js";
import { PAST_WRITES, type PastWrites } from "../writer.js";
import type { PeekKey } from "./field_types.js";
import type { KeySelection, RecordOrder } from "./ranges.js";

export interface Counted {
  readonly count: number;
  /** One of the keys, if that has come at no cost. */
  readonly someKey?: Uint8Array | undefined;
}

/** One state of a collection. A call reads some ranges of it, which it begins together, and then any records. */
export interface Source extends Disposable {
  pages(plan: ScanPlan, reverse: boolean): AsyncIterable<readonly PagePair[]>;
  count(range: WireRange, limit: number): Promise<Counted>;
  /** The definition and the records that have come with the first page. */
  lookedUp(): LookedUp | undefined;
  values(keys: readonly Uint8Array[]): Promise<(Uint8Array | undefined)[]>;
  definition(): Promise<Uint8Array | undefined>;
  /** No commit checks this read. */
  readonly peek: PeekKey;
}

/** What decides the state that a call reads. */
export interface SourceOptions {
  readonly order: RecordOrder;
  readonly selection: KeySelection;
  readonly open: OpenTransaction | undefined;
  /** Replaces the reads of `open`, for a call that holds the latches of the collection. */
  readonly latched?: ReadView;
  readonly snapshot: SnapshotReader | undefined;
  readonly options: OperationOptions;
  /** Whether the definition is requested together with the first page, because no records will be. */
  readonly readsDefinitionEarly?: boolean;
  /** How many entries of the first page will need their records. */
  readonly recordsCount?: number;
}

/** Groups pairs into pages of the sizes that a scan with this plan has. */
export async function* inPages<P extends PagePair>(
  pairs: AsyncIterable<P>,
  plan: Pick<ScanPlan, "pageSize" | "pageSizeMax">,
): AsyncGenerator<P[], void> {
  let [page, bytes, size]: [P[], number, number] = [[], 0, plan.pageSize];
  for await (const pair of pairs) {
    bytes += pair.value.length;
    if (page.push(pair) < size && bytes < RESPONSE_BYTES) continue;
    yield page;
    [page, bytes, size] = [[], 0, Math.min(2 * size, plan.pageSizeMax ?? size)];
  }
  yield page;
}

function peekBy(pages: Source["pages"]): PeekKey {
  return async (range, reverse) => {
    for await (const [first] of pages({ range, limit: 1, pageSize: 1, keyOnly: true }, reverse))
      if (first) return first.key;
    return undefined;
  };
}

type Reader = ReturnType<typeof pagedSnapshot>["snapshot"];
type Scans = Pick<Reader, "ready" | "scanDeps">;

/** Returns a reader whose other requests wait for the first, which gets the timestamp for all. */
function ledByFirst(reader: Reader): Scans {
  let first: ReturnType<ReadPage> | undefined;
  return {
    ready: (op) => reader.ready(op),
    scanDeps(...given) {
      const deps = reader.scanDeps(...given);
      const readPage: ReadPage = (region, range, limit, op) => {
        if (first !== undefined) return first.then(() => deps.readPage(region, range, limit, op));
        first = deps.readPage(region, range, limit, op).then((page) => reader.ready(op).then(() => page));
        return first;
      };
      return { ...deps, readPage };
    },
  };
}

/** Returns a read that a call may never await, because it may fail before. */
function ahead<T>(read: Promise<T>): Promise<T> {
  read.catch(reportedElsewhere);
  return read;
}

/** Several ranges are merged, so it is unknown which of their entries will need records. */
function lookupsOf(
  { context, layout }: CollectionStore,
  { order, recordsCount = 0, selection }: SourceOptions,
): Lookups {
  const count = selection.branches.length === 1 && recordsCount > 0 ? context.parts.sizes.fit(recordsCount) : 0;
  return { key: layout.definitionKey, records: order.entries && count > 0 ? { count, ...order.entries } : undefined };
}

/** Returns the present state, whose timestamp comes with its first page, or the state of the option `snapshot`. */
function committedState(store: CollectionStore, read: SourceOptions): Source {
  const { context, host, layout } = store;
  const { length } = read.selection.branches;
  const leave = ADMISSION.enter("range", length);
  const { release, snapshot: present } = pagedSnapshot(
    context,
    host.transactions.machinery.resolver,
    lookupsOf(store, read),
  );
  const past = read.snapshot;
  const snapshot: Scans = past
    ? { ready: async () => past, scanDeps: past.scanDeps.bind(past) }
    : length > 1
      ? ledByFirst(present)
      : present;
  let definition: Promise<Uint8Array | undefined> | undefined;
  const readDefinition = () => (definition ??= ahead(readMany(view, [layout.definitionKey]).then(([it]) => it)));
  // If no page has been read, concurrent reads must still get one timestamp.
  let reader: Promise<SnapshotReader> | undefined;
  const newOp = () => context.newOp(read.options);
  const view: ReadView = {
    mode: context.parts.mode,
    admission: ADMISSION,
    own: (_span, _op, look) => look(NOTHING_WRITTEN),
    reader: (op) => (reader ??= snapshot.ready(op)),
    newOp,
  };
  const pages: Source["pages"] = (plan, reverse) =>
    scanPages(plan, snapshot.scanDeps(plan.keyOnly, reverse, newOp), reverse);
  return {
    async *pages(plan, reverse) {
      if (past && read.readsDefinitionEarly) readDefinition();
      for await (const page of pages(plan, reverse)) {
        // The program may never finish its scan.
        leave();
        yield page;
      }
    },
    async count(range, limit) {
      const { someKey, totalKvs } = await sumRange(snapshot, "count", range, limit, newOp());
      return { count: Number(totalKvs), someKey };
    },
    lookedUp: () => present.lookedUp,
    values: (keys) => readMany(view, keys),
    definition: readDefinition,
    peek: (range, reverse) => view.reader(newOp()).then(() => peekBy(pages)(range, reverse)),
    [Symbol.dispose]() {
      leave();
      release();
    },
  };
}

const AS_STORED: Coding<BytesForm> = {
  ...BYTES,
  key: (key) => key as BytesForm["key"],
  value: (bytes) => bytes as BytesForm["value"],
};

/**
 * Returns the state that a transaction has when the read begins. Records must match the entries that led to them, so
 * they come from the same snapshot even with readCommitted, and the transaction's later writes are not seen.
 */
function transactionState(
  { layout }: CollectionStore,
  open: OpenTransaction,
  { latched, order, options, readsDefinitionEarly }: SourceOptions,
): Source {
  const outer = latched ?? open.readView(options);
  let reader: Promise<SnapshotReader> | undefined;
  // The definition is always that of the snapshot.
  const past: PastWrites = new Map([[mapKey(layout.definitionKey), undefined]]);
  let definition: Promise<Uint8Array | undefined> | undefined;
  const readStored = (keys: readonly Uint8Array[]) =>
    readMany({ ...view, own: (_span, _op, look) => look(NOTHING_WRITTEN) }, keys);
  const readDefinition = () => (definition ??= ahead(readStored([layout.definitionKey]).then(([it]) => it)));
  const view: ReadView = {
    ...outer,
    reader: (op) => (reader ??= outer.reader(op)),
    own: (_span, op, look) =>
      outer.own(layout.all, op, (own) => {
        if (order.index !== undefined)
          PAST_WRITES.set(open, (PAST_WRITES.get(open) ?? new Set<PastWrites>()).add(past));
        if (readsDefinitionEarly) readDefinition();
        return look(own);
      }),
  };
  const pagesOf =
    (seen: ReadView): Source["pages"] =>
    (plan, reverse) => {
      const call = { plan, reverse, options: withJobs({}), givesArrays: false };
      return inPages(
        readRange(
          () => seen,
          () => call,
          AS_STORED,
        ) as AsyncIterable<PagePair>,
        plan,
      );
    };
  return {
    pages: pagesOf(view),
    peek: peekBy(pagesOf({ ...view, reads: undefined })),
    count: async (range, limit) => ({ count: await countKeys(view, range, limit, withJobs({})) }),
    lookedUp: () => undefined,
    definition: readDefinition,
    async values(keys) {
      const own = keys.map((key) => (past.has(mapKey(key)) ? past.get(mapKey(key)) : open.own.get(key)));
      const unwritten = keys.filter((_, i) => own[i] === undefined);
      const stored = await readStored(unwritten);
      let at = 0;
      return own.map((pair) => (pair ? pair.value : stored[at++]));
    },
    [Symbol.dispose]: () => void PAST_WRITES.get(open)?.delete(past),
  };
}

export function sourceOf(store: CollectionStore, read: SourceOptions): Source {
  return read.open ? transactionState(store, read.open, read) : committedState(store, read);
}
