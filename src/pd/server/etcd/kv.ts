/**
 * What the etcd v3 KV service does with keys: ranges, puts, deletes and conditional transactions,
 * on protobuf messages, synchronously in memory. Bounds, answers and error texts are etcd's. Not
 * here: waiting for the disk (kv_service.ts), checks that need only the request
 * (request_checks.ts).
 * Source: etcd server/etcdserver/apply.go.
 */
import { assert, compareBytes, EMPTY_BYTES, MIB } from "../../../base/index.js";
import {
  etcdserverpb,
  fromSignedBigInt,
  isZero,
  type mvccpb,
  toBigInt,
  toNumberSaturating,
} from "../../../format/pb/index.js";
import { type EtcdEntry, type EtcdStore, type KvChange, pairOf } from "../../storage/index.js";
import { holds } from "./compare.js";
import { REFUSAL } from "./refusals.js";
import { checkKey, checkPut, checkTxn } from "./request_checks.js";

/** --max-request-bytes */
const REQUEST_MAX_BYTES = 1.5 * MIB;
/** Bytes that etcd adds around a request before it measures the size. */
const ENVELOPE_BYTES = 17;
/** The longest message that etcd's port accepts, whatever it contains. */
const MESSAGE_MAX_BYTES = REQUEST_MAX_BYTES + 512 * 1024;

const { SortOrder, SortTarget } = etcdserverpb.RangeRequest;

const ONE_KEY = EMPTY_BYTES;

function shownPair(entry: EtcdEntry, keysOnly: boolean): mvccpb.IKeyValue {
  return keysOnly ? { ...pairOf(entry), value: EMPTY_BYTES } : pairOf(entry);
}

/** The branches that a transaction and those nested in it take, chosen before anything changes. */
interface Chosen {
  readonly succeeded: boolean;
  readonly steps: readonly Step[];
}

type Step =
  | {
      readonly kind: "put";
      readonly request: etcdserverpb.PutRequest;
      /**
       * The old entry, for `ignore_value` and `ignore_lease`: an earlier delete "from a key on" may
       * remove it first.
       */
      readonly kept: EtcdEntry | undefined;
    }
  | { readonly kind: "delete"; readonly request: etcdserverpb.DeleteRangeRequest }
  | {
      readonly kind: "range";
      readonly request: etcdserverpb.RangeRequest;
      /**
       * For a request that names a revision: the entries at that revision.
       */
      readonly before: readonly EtcdEntry[] | undefined;
    }
  | { readonly kind: "txn"; readonly chosen: Chosen };

export interface TxnOutcome {
  readonly response: etcdserverpb.ITxnResponse;
  /** The puts that were applied, in order. */
  readonly puts: readonly etcdserverpb.PutRequest[];
}

export class EtcdKvServer {
  constructor(
    private readonly store: EtcdStore,
    private readonly leases: { has(id: bigint): boolean },
  ) {}

  /** Throws etcd's refusals. */
  range(request: etcdserverpb.RangeRequest): etcdserverpb.IRangeResponse {
    checkKey(request);
    const revision = toBigInt(request.revision);
    if (revision > 0n) checkRevision(this.store, revision);
    return rangeAnswer(request, this.entriesAt(request));
  }

  /** Forgets what came before a revision; returns what must be written. */
  compact({ revision }: etcdserverpb.CompactionRequest): readonly KvChange[] {
    const wanted = toBigInt(revision);
    if (wanted > this.store.revision) throw REFUSAL.futureRevision();
    if (wanted <= this.store.history.compacted) throw REFUSAL.compacted();
    return this.store.history.compact(wanted);
  }

  private entriesAt({ key, rangeEnd, revision }: etcdserverpb.RangeRequest): readonly EtcdEntry[] {
    const wanted = toBigInt(revision);
    if (wanted <= 0n || wanted === this.store.revision) return this.store.range(key, rangeEnd);
    return this.store.rangeAt(key, rangeEnd, wanted);
  }

  /** Throws etcd's refusals. */
  put(request: etcdserverpb.PutRequest): etcdserverpb.IPutResponse {
    checkPut(request);
    checkSize(etcdserverpb.PutRequest.encode(request).finish().length);
    // Outside a transaction etcd checks the lease before the key.
    this.checkLease(request);
    this.checkPuts([request]);
    return this.applyPut(request, this.keptEntry(request));
  }

  /** Throws etcd's refusals. */
  deleteRange(request: etcdserverpb.DeleteRangeRequest): etcdserverpb.IDeleteRangeResponse {
    checkKey(request);
    checkSize(etcdserverpb.DeleteRangeRequest.encode(request).finish().length);
    return this.applyDelete(request);
  }

  /** Runs the branches that the comparisons choose, as one change; or throws and changes nothing. */
  txn(request: etcdserverpb.TxnRequest): TxnOutcome {
    const bytes = etcdserverpb.TxnRequest.encode(request).finish().length;
    if (bytes > MESSAGE_MAX_BYTES) throw REFUSAL.tooLarge();
    checkTxn(request);
    const isRead = [...request.success, ...request.failure].every((op) => op.requestRange !== null);
    if (!isRead) checkSize(bytes);
    const chosen = this.choose(request);
    const steps = allSteps(chosen);
    const puts = steps.flatMap((step) => (step.kind === "put" ? [step.request] : []));
    this.checkPuts(puts);
    for (const step of steps) {
      if (step.kind !== "range") continue;
      // Here, unlike in a request of its own, a negative revision is one of the past.
      if (!isZero(step.request.revision)) checkRevision(this.store, toBigInt(step.request.revision));
    }
    return { response: this.run(chosen), puts };
  }

  /** Checks puts that will be applied together against the stored keys; throws etcd's refusals. */
  private checkPuts(requests: readonly etcdserverpb.PutRequest[]): void {
    let bytes = 0;
    for (const request of requests) {
      const { key, value } = request;
      const needsKey = request.ignoreValue || request.ignoreLease;
      if (needsKey && this.store.range(key, ONE_KEY).length === 0) throw REFUSAL.keyNotFound();
      this.checkLease(request);
      bytes += key.length + value.length;
    }
    if (requests.length > 0 && !this.store.hasRoom(requests.length, bytes)) throw REFUSAL.noSpace();
  }

  private choose(request: etcdserverpb.TxnRequest): Chosen {
    const succeeded = request.compare.every((compare) =>
      holds(compare, this.store.range(compare.key, compare.rangeEnd)),
    );
    const ops = succeeded ? request.success : request.failure;
    return { succeeded, steps: ops.map((op) => this.stepOf(op)) };
  }

  private stepOf(op: etcdserverpb.RequestOp): Step {
    if (op.requestPut !== null) {
      return { kind: "put", request: op.requestPut, kept: this.keptEntry(op.requestPut) };
    }
    if (op.requestDeleteRange !== null) return { kind: "delete", request: op.requestDeleteRange };
    if (op.requestTxn !== null) return { kind: "txn", chosen: this.choose(op.requestTxn) };
    assert(op.requestRange !== null, "an operation without a request was refused");
    const { revision } = op.requestRange;
    const isKnown = !isZero(revision) && !isCompacted(this.store, toBigInt(revision));
    const before = isKnown ? this.entriesAt(op.requestRange) : undefined;
    return { kind: "range", request: op.requestRange, before };
  }

  private run({ steps, succeeded }: Chosen): etcdserverpb.ITxnResponse {
    const responses = steps.map((step): etcdserverpb.IResponseOp => {
      if (step.kind === "txn") return { responseTxn: { ...this.run(step.chosen), header: {} } };
      if (step.kind === "put") {
        const done = this.applyPut(step.request, step.kept);
        return { responsePut: { ...done, header: this.headerWithin() } };
      }
      if (step.kind === "delete") {
        const deleted = this.applyDelete(step.request);
        return { responseDeleteRange: { ...deleted, header: this.headerWithin() } };
      }
      const { before, request } = step;
      const found = before ?? this.store.range(request.key, request.rangeEnd);
      return { responseRange: { ...rangeAnswer(request, found), header: this.headerWithin() } };
    });
    return { succeeded, responses };
  }

  /** Inside a transaction the header of an answer holds only the revision reached so far. */
  private headerWithin(): etcdserverpb.IResponseHeader {
    return { revision: fromSignedBigInt(this.store.revisionUnderWay) };
  }

  private keptEntry(request: etcdserverpb.PutRequest): EtcdEntry | undefined {
    const { ignoreLease, ignoreValue, key } = request;
    return ignoreValue || ignoreLease ? this.store.range(key, ONE_KEY)[0] : undefined;
  }

  private applyPut(request: etcdserverpb.PutRequest, kept: EtcdEntry | undefined): etcdserverpb.IPutResponse {
    const { ignoreLease, ignoreValue } = request;
    const value = new Uint8Array(ignoreValue && kept !== undefined ? kept.value : request.value);
    const lease = ignoreLease && kept !== undefined ? kept.lease : toBigInt(request.lease);
    const old = this.store.put(new Uint8Array(request.key), value, lease);
    return request.prevKv && old !== undefined ? { prevKv: pairOf(old) } : {};
  }

  private applyDelete(request: etcdserverpb.DeleteRangeRequest): etcdserverpb.IDeleteRangeResponse {
    const gone = this.store.deleteRange(request.key, request.rangeEnd);
    const prevKvs = request.prevKv ? gone.map((entry) => pairOf(entry)) : [];
    return { deleted: gone.length, prevKvs };
  }

  private checkLease({ lease }: etcdserverpb.PutRequest): void {
    if (!isZero(lease) && !this.leases.has(toBigInt(lease))) throw REFUSAL.leaseNotFound();
  }
}

/** Throws etcd's refusal of a revision that cannot be read. */
export function checkRevision(store: EtcdStore, revision: bigint): void {
  if (revision > store.revision) throw REFUSAL.futureRevision();
  if (isCompacted(store, revision)) throw REFUSAL.compacted();
}

function isCompacted({ history }: EtcdStore, revision: bigint): boolean {
  return history.compacted > 0n && revision < history.compacted;
}

function allSteps({ steps }: Chosen): Step[] {
  return steps.flatMap((step) => (step.kind === "txn" ? allSteps(step.chosen) : [step]));
}

/** etcd limits only what goes through its log, so reads are not measured. */
function checkSize(bytes: number): void {
  if (bytes + ENVELOPE_BYTES > REQUEST_MAX_BYTES) throw REFUSAL.tooLarge();
}

function rangeAnswer(request: etcdserverpb.RangeRequest, found: readonly EtcdEntry[]): etcdserverpb.IRangeResponse {
  const count = found.length;
  if (request.countOnly) return { count };
  const limit = toNumberSaturating(request.limit);
  const bounds = revisionBounds(request);
  // As in etcd: without a sort order and revision bounds it reads one entry more than the limit,
  // and a sort target orders only those.
  const isCut = limit > 0 && request.sortOrder === SortOrder.NONE && bounds === undefined;
  const read = isCut ? found.slice(0, limit + 1) : found;
  const kept = sorted(bounds === undefined ? read : read.filter(bounds), request);
  const shown = limit > 0 ? kept.slice(0, limit) : kept;
  const kvs = shown.map((entry) => shownPair(entry, request.keysOnly));
  return { kvs, count, more: shown.length < kept.length };
}

/** Returns the filter for the request's revision bounds; undefined without bounds. */
function revisionBounds(request: etcdserverpb.RangeRequest): ((entry: EtcdEntry) => boolean) | undefined {
  const minMod = toBigInt(request.minModRevision);
  const maxMod = toBigInt(request.maxModRevision);
  const minCreate = toBigInt(request.minCreateRevision);
  const maxCreate = toBigInt(request.maxCreateRevision);
  if ([minMod, maxMod, minCreate, maxCreate].every((bound) => bound === 0n)) return undefined;
  return ({ modRevision, createRevision }) =>
    modRevision >= minMod &&
    createRevision >= minCreate &&
    (maxMod === 0n || modRevision <= maxMod) &&
    (maxCreate === 0n || createRevision <= maxCreate);
}

/** Returns the entries in the requested order; they come in key order, the default. */
function sorted(
  entries: readonly EtcdEntry[],
  { sortOrder, sortTarget }: etcdserverpb.RangeRequest,
): readonly EtcdEntry[] {
  if (sortOrder === SortOrder.NONE && sortTarget === SortTarget.KEY) return entries;
  const by = (a: EtcdEntry, b: EtcdEntry): number => {
    if (sortTarget === SortTarget.VERSION) return Number(a.version - b.version);
    if (sortTarget === SortTarget.CREATE) return Number(a.createRevision - b.createRevision);
    if (sortTarget === SortTarget.MOD) return Number(a.modRevision - b.modRevision);
    if (sortTarget === SortTarget.VALUE) return compareBytes(a.value, b.value);
    return compareBytes(a.key, b.key);
  };
  const sign = sortOrder === SortOrder.DESCEND ? -1 : 1;
  return [...entries].sort((a, b) => sign * by(a, b));
}
