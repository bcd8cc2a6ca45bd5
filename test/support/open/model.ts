/** Random calls of every method of open()'s client, compared with a sorted list in memory. */
import { ok, rejects, deepStrictEqual as same } from "node:assert/strict";
import type { Prng } from "../../../src/base/index.js";
import type { Client, KeyPart, TextForm, Transaction } from "../../../src/open/index.js";
import { compareArrays } from "./order.js";

type Key = string | KeyPart[];
type Range = { readonly prefix: Key } | { readonly start: Key; readonly end: Key };

interface Entry {
  readonly key: Key;
  readonly value: string;
  /** As it was given; 0: none. No test runs for as long as the shortest. */
  readonly ttl: number;
}

const TEXTS = ["a", "ab", "b", "user", "user/1", "é"];
const HEADS: readonly KeyPart[] = ["user", "users", "user\0", 1.5, 10];
const TAILS: readonly KeyPart[] = [-1, 2, 10, 2.5, 10n, "x", true, Uint8Array.of(0)];
const TTL_STEP = 100_000;

/** Where keys of the model lie, for tests that split Regions between them. */
export const MODEL_BOUNDS: readonly Key[] = [["user", 2.5], ["users"], "ab"];

/** These arrays all sort before these texts. */
function compareKeys(a: Key, b: Key): number {
  if (typeof a === "string") return typeof b === "string" ? compareArrays([a], [b]) : 1;
  return typeof b === "string" ? -1 : compareArrays(a, b);
}

function isIn(key: Key, range: Range): boolean {
  if (!("prefix" in range)) {
    return compareKeys(range.start, key) <= 0 && compareKeys(key, range.end) < 0;
  }
  const { prefix } = range;
  if (typeof prefix === "string") return prefix === "" || (typeof key === "string" && key.startsWith(prefix));
  return typeof key !== "string" && compareArrays(key.slice(0, prefix.length), prefix) === 0;
}

export class OpenModel {
  /** In key order. Replaced, never changed, so a snapshot is a reference. */
  private entries: readonly Entry[] = [];

  constructor(private readonly prng: Prng) {}

  /** Makes `count` calls, then compares all pairs. */
  async run(client: Client, count: number): Promise<void> {
    const calls = Object.entries(this.calls(client.text));
    for (let i = 0; i < count; i++) {
      // Each call is made at least once.
      const [name, call] = calls[i] ?? this.pick(calls);
      await call().catch((cause: unknown) => {
        throw new Error(`call ${i}, ${name}: ${String(cause)}`, { cause });
      });
    }
    same(await client.text.scan().toArray(), this.pairs({ prefix: "" }));
  }

  private calls(db: Client<TextForm>): Record<string, () => Promise<void>> {
    return {
      put: async () => {
        const entry = this.entry();
        await db.put(entry.key, entry.value, { ttlSeconds: entry.ttl });
        this.set(entry);
      },
      batchPut: async () => {
        const entries = this.some(() => this.entry());
        await db.batchPut(entries.map(({ key, ttl, value }) => ({ key, value, ttlSeconds: ttl })));
        for (const entry of entries) this.set(entry);
      },
      batch: async () => {
        const [batch, ttlSeconds] = [db.batch(), this.ttl()];
        for (const { key, value } of this.some(() => this.entry())) {
          const isPut = this.below(3) > 0;
          if (isPut) batch.put(key, value);
          else batch.delete(key);
          if (isPut) this.set({ key, value, ttl: ttlSeconds });
          else this.remove(key);
        }
        await batch.write({ ttlSeconds });
      },
      get: async () => {
        const key = this.key();
        same(await db.get(key), this.find(key)?.value);
      },
      batchGet: async () => {
        const keys = this.some(() => this.key());
        same(
          await db.batchGet(keys),
          keys.map((key) => this.find(key)?.value),
        );
      },
      delete: async () => {
        const key = this.key();
        await db.delete(key);
        this.remove(key);
      },
      batchDelete: async () => {
        const keys = this.some(() => this.key());
        await db.batchDelete(keys);
        for (const key of keys) this.remove(key);
      },
      increment: async () => {
        const [key, by] = [this.key(), this.below(9) - 4];
        const { ttl = Infinity, value = "0" } = this.find(key) ?? {};
        if (!/^-?\d+$/.test(value)) {
          return rejects(db.increment(key, by), { code: "RUTILE:Client:NotANumber" });
        }
        const given = this.below(3) === 0 ? { ttlSeconds: this.ttl() } : {};
        same(await db.increment(key, by, given), Number(value) + by);
        this.set({ key, value: String(Number(value) + by), ttl: given.ttlSeconds ?? ttl });
      },
      compareAndSwap: async () => {
        const entry = this.entry();
        const previous = this.find(entry.key)?.value;
        const expected = this.pick([previous, previous, undefined, this.value()]);
        const result = await db.compareAndSwap(entry.key, expected, entry.value, {
          ttlSeconds: entry.ttl,
          pessimistic: this.below(2) === 0,
        } as object);
        same(result, { swapped: expected === previous, previous });
        if (result.swapped) this.set(entry);
      },
      compareAndDelete: async () => {
        const key = this.key();
        const previous = this.find(key)?.value;
        const expected = this.pick([previous ?? "", this.value()]);
        same(await db.compareAndDelete(key, expected), {
          deleted: expected === previous,
          previous,
        });
        if (expected === previous) this.remove(key);
      },
      expire: async () => {
        const [key, ttl] = [this.key(), this.ttl()];
        const entry = this.find(key);
        same(await db.expire(key, ttl), entry !== undefined);
        if (entry !== undefined) this.set({ ...entry, ttl });
      },
      ttl: async () => {
        const key = this.key();
        const left = await (this.below(2) === 0 ? db.ttl(key) : db.ttl(key));
        same(left && Math.round(left / TTL_STEP) * TTL_STEP, this.find(key)?.ttl);
      },
      scan: async () => {
        const [range, limit, reverse] = [this.range(), this.limit(), this.below(2) === 0];
        const all = this.pairs(range);
        const options = { ...range, limit, pageSize: 1 + this.below(4) };
        const byName = reverse && this.below(2) === 0;
        const found = byName ? db.reverseScan(options) : db.scan({ ...options, reverse });
        same(await found.toArray(), (reverse ? all.reverse() : all).slice(0, limit));
      },
      count: async () => {
        const [range, limit] = [this.range(), this.limit()];
        same(await db.count({ ...range, limit }), Math.min(this.pairs(range).length, limit));
      },
      checksum: async () => {
        const range = this.range();
        const sum = await db.checksum(range);
        same(sum.totalKvs, BigInt(this.pairs(range).length));
        same(sum.checksum === 0n, sum.totalKvs === 0n);
      },
      deleteRange: async () => {
        const [range, limit] = [this.range(), this.pick([1, 2, Infinity])];
        if ("prefix" in range && range.prefix === "") return;
        if ("prefix" in range) await db.deleteRange(range, { limit });
        else await db.deleteRange(range.start, range.end, { limit });
        for (const { key } of this.pairs(range).slice(0, limit)) this.remove(key);
      },
      transaction: async () => {
        const pessimistic = this.below(2) === 0;
        await db.transaction((txn) => this.work(txn), { pessimistic, retry: 0 });
      },
      rollback: async () => {
        const before = this.entries;
        const txn = await db.begin({ pessimistic: this.below(2) === 0 });
        await this.work(txn);
        await txn.rollback();
        this.entries = before;
      },
      snapshot: async () => {
        const [range, entry] = [this.range(), this.entry()];
        const [snapshot, before] = [await db.snapshot(), this.pairs(range)];
        await db.put(entry.key, entry.value, { ttlSeconds: entry.ttl });
        this.set(entry);
        same(await snapshot.scan(range).toArray(), before);
        snapshot.close();
        ok((await db.timestamp()) > snapshot.ts);
      },
    };
  }

  private async work(txn: Transaction<TextForm>): Promise<void> {
    for (const entry of this.some(() => this.entry())) {
      const [other, range] = [this.key(), this.range()];
      same(await txn.getForUpdate(entry.key), this.find(entry.key)?.value);
      await txn.put(entry.key, entry.value, { ttlSeconds: entry.ttl });
      this.set(entry);
      if (this.below(3) === 0) {
        await txn.delete(other);
        this.remove(other);
      }
      same(await txn.scan({ ...range, reverse: true }).toArray(), this.pairs(range).reverse());
    }
  }

  private find(key: Key): Entry | undefined {
    return this.entries.find((entry) => compareKeys(entry.key, key) === 0);
  }

  private remove(key: Key): void {
    this.entries = this.entries.filter((entry) => compareKeys(entry.key, key) !== 0);
  }

  private set(entry: Entry): void {
    this.remove(entry.key);
    this.entries = [...this.entries, entry].sort((a, b) => compareKeys(a.key, b.key));
  }

  private pairs(range: Range): { key: Key; value: string }[] {
    return this.entries.filter(({ key }) => isIn(key, range)).map(({ key, value }) => ({ key, value }));
  }

  private below(bound: number): number {
    return this.prng.below(bound);
  }

  private pick<T>(items: readonly T[]): T {
    return this.prng.pick(items);
  }

  private some<T>(make: () => T): T[] {
    return Array.from({ length: this.below(5) }, make);
  }

  private key(): Key {
    if (this.below(4) === 0) return this.pick(TEXTS);
    const head = this.pick(HEADS);
    return this.below(4) === 0 ? [head] : [head, this.pick(TAILS)];
  }

  /** Stores keep values above 255 bytes apart from their versions. */
  private value(): string {
    return this.pick(["", "x".repeat(300), String(this.below(5)), String(this.below(5))]);
  }

  private ttl(): number {
    return this.below(3) * TTL_STEP || Infinity;
  }

  private entry(): Entry {
    return { key: this.key(), value: this.value(), ttl: this.ttl() };
  }

  private limit(): number {
    return this.pick([0, 1, 3, Infinity, Infinity]);
  }

  private range(): Range {
    const [start, end] = [this.key(), this.key()].sort(compareKeys) as [Key, Key];
    return this.pick([{ prefix: "" }, { prefix: start }, { prefix: [this.pick(HEADS)] }, { start, end }]);
  }
}
