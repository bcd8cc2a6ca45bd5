/**
 * Requests to etcd's KV service from a seed, and answers as text, so that two servers can be
 * compared. Keys are few and short: transactions meet their own keys, ranges are often empty.
 */
import { type ServiceError, status } from "@grpc/grpc-js";
import type { Prng } from "../../../src/base/index.js";
import { utf8 } from "../../../src/base/index.js";
import { etcdserverpb } from "../../../src/format/pb/index.js";
import type { PdTestClient } from "./embedded.js";

const KV = "etcdserverpb.KV";
const { SortOrder, SortTarget } = etcdserverpb.RangeRequest;
const { CompareResult, CompareTarget } = etcdserverpb.Compare;

export type EtcdRequest =
  | { readonly method: "Range"; readonly request: etcdserverpb.IRangeRequest }
  | { readonly method: "Put"; readonly request: etcdserverpb.IPutRequest }
  | { readonly method: "DeleteRange"; readonly request: etcdserverpb.IDeleteRangeRequest }
  | { readonly method: "Compact"; readonly request: etcdserverpb.ICompactionRequest }
  | { readonly method: "Txn"; readonly request: etcdserverpb.ITxnRequest };

/** Few enough for Go's sort to be stable (insertion sort up to 12), so that ties compare. */
const KEYS = ["a", "a\0", "b", "b/1", "b/2", "b0", "c", "d"] as const;
const ENDS = ["a", "a\0", "b", "b0", "c", "d", "e"] as const;
const VALUES = ["", "1", "2", "22"] as const;
const OPS_DEPTH_MAX = 3;

/** Makes requests that follow each other. `revision` is the server's newest. */
export class EtcdRequests {
  /**
   * Whether deletes may go "from a key on"; then no put keeps a value or a lease. etcd 3.4 lets
   * such a delete and a put of the same key meet in one transaction, and panics when the put needs
   * the key.
   */
  private isOpen = false;

  constructor(private readonly prng: Prng) {}

  next(revision: number): EtcdRequest {
    this.isOpen = this.one(3);
    const kind = this.prng.below(10);
    if (this.one(40)) {
      const past = revision - this.prng.below(8);
      return { method: "Compact", request: { revision: past } };
    }
    if (kind < 2) return { method: "Range", request: this.range(revision) };
    if (kind < 5) return { method: "Put", request: this.put() };
    if (kind === 5) return { method: "DeleteRange", request: this.deleteRange() };
    return { method: "Txn", request: this.txn(revision, 0) };
  }

  private one(in_: number): boolean {
    return this.prng.below(in_) === 0;
  }

  /** A key; once in a while none. */
  private key(): object {
    return this.one(60) ? {} : { key: utf8(this.prng.pick(KEYS)) };
  }

  /** An empty end is left out: proto3 does not know the difference, Go's decoder does. */
  private end(): object {
    return this.one(6) ? { rangeEnd: utf8("\0") } : this.closedEnd();
  }

  private closedEnd(): object {
    return this.one(2) ? {} : { rangeEnd: utf8(this.prng.pick(ENDS)) };
  }

  /** Usually the newest revision or none, sometimes one at an end of what is allowed. */
  private revision(newest: number): object {
    if (!this.one(8)) return {};
    const past = newest - this.prng.below(12);
    return { revision: this.prng.pick([newest, newest - 1, past, past, newest + 1, -1, 1]) };
  }

  private range(revision: number): etcdserverpb.IRangeRequest {
    const { prng } = this;
    const near = (): number => Math.max(0, revision - prng.below(12));
    return {
      ...this.key(),
      ...this.end(),
      ...this.revision(revision),
      ...(this.one(3) && { limit: prng.below(5) - 1 }),
      ...(this.one(3) && { sortOrder: prng.pick(Object.values(SortOrder)) as never }),
      ...(this.one(3) && { sortTarget: prng.pick(Object.values(SortTarget)) as never }),
      ...(this.one(6) && { keysOnly: true }),
      ...(this.one(6) && { countOnly: true }),
      ...(this.one(8) && { serializable: true }),
      ...(this.one(8) && { minModRevision: near() }),
      ...(this.one(8) && { maxModRevision: near() }),
      ...(this.one(8) && { minCreateRevision: near() }),
      ...(this.one(8) && { maxCreateRevision: near() }),
    };
  }

  private put(): etcdserverpb.IPutRequest {
    const ignoreValue = !this.isOpen && this.one(12);
    return {
      ...this.key(),
      ...((!ignoreValue || this.one(4)) && { value: utf8(this.prng.pick(VALUES)) }),
      ...(this.one(4) && { prevKv: true }),
      ...(ignoreValue && { ignoreValue }),
      ...(!this.isOpen && this.one(16) && { ignoreLease: true }),
      ...(this.one(40) && { lease: 77 }),
    };
  }

  private deleteRange(): etcdserverpb.IDeleteRangeRequest {
    const end = this.one(3) && this.isOpen ? { rangeEnd: utf8("\0") } : this.closedEnd();
    return { ...this.key(), ...end, ...(this.one(2) && { prevKv: true }) };
  }

  private compare(revision: number): etcdserverpb.ICompare {
    const { prng } = this;
    const target = prng.pick(Object.values(CompareTarget)) as number;
    const near = Math.max(0, revision - prng.below(6));
    const unions = [
      { version: prng.below(3) },
      { createRevision: this.one(2) ? 0 : near },
      { modRevision: this.one(2) ? 0 : near },
      { value: utf8(prng.pick(VALUES)) },
      { lease: prng.below(2) },
    ];
    // What is compared with is sometimes missing, or of another target.
    const union = this.one(10) ? {} : this.one(10) ? prng.pick(unions) : unions[target];
    return {
      ...this.key(),
      ...(this.one(3) && this.end()),
      target,
      result: prng.pick(Object.values(CompareResult)) as number,
      ...union,
    };
  }

  private txn(revision: number, depth: number): etcdserverpb.ITxnRequest {
    const some = <T>(max: number, make: () => T): T[] => Array.from({ length: this.prng.below(max + 1) }, make);
    const op = (): etcdserverpb.IRequestOp => this.op(revision, depth);
    return {
      compare: some(2, () => this.compare(revision)),
      success: some(3, op),
      failure: some(3, op),
    };
  }

  private op(revision: number, depth: number): etcdserverpb.IRequestOp {
    const kind = this.prng.below(40);
    if (kind === 0) return {};
    if (kind < 12) return { requestRange: this.range(revision) };
    if (kind < 26) return { requestPut: this.put() };
    if (kind < 33 || depth === OPS_DEPTH_MAX) return { requestDeleteRange: this.deleteRange() };
    return { requestTxn: this.txn(revision, depth + 1) };
  }
}

/** A message as one line: bytes as text, numbers as digits, without what is empty. */
export function lineOf(message: unknown): string {
  const shown = (value: unknown): unknown => {
    if (value instanceof Uint8Array) return Buffer.from(value).toString("latin1");
    if (Array.isArray(value)) return value.map(shown);
    if (typeof value !== "object" || value === null) return value;
    if ("low" in value && "high" in value) return Number(String(value));
    const parts = Object.entries(value).map(([name, part]) => [name, shown(part)] as const);
    return Object.fromEntries(parts.filter(([name, part]) => !isEmpty(part) && !isOfServer(name)));
  };
  return JSON.stringify(shown(message));
}

function isEmpty(value: unknown): boolean {
  return value === 0 || value === "" || value === false || value === null || value === undefined;
}

/** Fields of headers that differ between servers. */
function isOfServer(name: string): boolean {
  return name === "clusterId" || name === "memberId" || name === "raftTerm";
}

/** Returns the revision that an answer names; undefined for a refusal. */
export function revisionOf(answer: string): number | undefined {
  if (!answer.startsWith("{")) return undefined;
  return (JSON.parse(answer) as { header: { revision?: number } }).header.revision;
}

/** Resolves with the answer as one line; a refusal as its status and text. */
export async function etcdAnswer(client: PdTestClient, asked: EtcdRequest): Promise<string> {
  try {
    return lineOf(await client.callRaw(KV, asked.method, asked.request as never));
  } catch (error) {
    const { code, details } = error as ServiceError;
    return `${status[code]} ${details}`;
  }
}
