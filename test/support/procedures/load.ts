/**
 * Clients that write all the time, and the account of what was acknowledged to them. Each step of a
 * writer adds a key that is never written again, overwrites or deletes one of a few keys, and reads that
 * back. A transaction does its two writes together, and increments two counters.
 */
import * as assert from "uvu/assert";
import { concatBytes, utf8 } from "../../../src/base/index.js";
import { sleep } from "../../../src/base/timers/index.js";
import { type Client, connect, type TextForm } from "../../../src/client/index.js";
import { keyFromRaw, keyspacePrefix } from "../../../src/format/codec/index.js";
import { eventually } from "../eventually.js";
import { LIMIT_MS } from "./host.js";

export type Kind = "raw" | "txn";
export type TextClient = Client<TextForm>;

const V2 = { "storage.enable-ttl": "true", "storage.api-version": "2" } as const;

/** The key modes of a cluster: the settings of its stores, and the kinds of keys that are written. */
export const MODES = {
  "V1 raw": { kinds: ["raw"], settings: {} },
  "V1 txn": { kinds: ["txn"], settings: {} },
  "V1 TTL": { kinds: ["raw"], settings: { "storage.enable-ttl": "true" } },
  "V2 txn": { kinds: ["txn"], settings: V2 },
  V2: { kinds: ["raw", "txn"], settings: V2 },
} as const;
export type Mode = keyof typeof MODES;

/** The first letters of the keys. Regions from "y" on get no load. */
export const LETTERS = "abcdefghijklmnopqrstuvwx";
const THINK_MS = 50;
const DELETE_EVERY = 5;
const TTL_SECONDS = 86_400;
const READ_KEYS_MAX = 512;
const COUNTERS = ["a-count", "x-count"];

type Value = string | undefined;

/** With these options a client outlasts every outage of a procedure. */
export const PATIENCE = { timeoutMs: LIMIT_MS, retryBudgetMs: LIMIT_MS, connectTimeoutMs: LIMIT_MS };

export async function connectPatiently(pdEndpoints: readonly string[], secretFile?: string): Promise<TextClient> {
  return (await connect({ pdEndpoints, ...PATIENCE, ...(secretFile && { tls: { secretFile } }) })).text;
}

async function read(client: TextClient, kind: Kind, keys: readonly string[]): Promise<Value[]> {
  const source = kind === "raw" ? client : await client.snapshot();
  const values: Value[] = [];
  for (let at = 0; at < keys.length; at += READ_KEYS_MAX) {
    values.push(...(await source.batchGet(keys.slice(at, at + READ_KEYS_MAX))));
  }
  return values;
}

/** One writer and its keys. One of the kind "raw" makes single calls, on whichever keys its client uses. */
export class Writer {
  /** Steps that were acknowledged. */
  done = 0;
  /** The keys that were acknowledged once. Each has its own name as value. */
  readonly added: string[] = [];
  /** The last acknowledged value of each key that changes. */
  private readonly last = new Map<string, Value>();
  /** Writes without an answer, which may take effect at any time. */
  private readonly unsure = new Map<string, Value[]>();
  private steps = 0;

  constructor(
    readonly kind: Kind,
    readonly prefix = "",
    private readonly expiry: { readonly ttlSeconds?: number } = {},
  ) {}

  /** Returns what was read wrong. Throws what the client throws. */
  async step(client: TextClient): Promise<string[]> {
    const step = this.steps++;
    const fresh = `${this.prefix}${LETTERS[step % LETTERS.length]}-${step}`;
    // From the other end, so that a transaction spans regions.
    const key = `${this.prefix}${LETTERS.at(-1 - (step % LETTERS.length))}-changes`;
    const value = step % DELETE_EVERY === 0 ? undefined : `${step}`;
    try {
      await this.write(client, fresh, key, value);
    } catch (error) {
      this.unsure.set(key, [...(this.unsure.get(key) ?? []), value]);
      throw error;
    }
    this.added.push(fresh);
    this.last.set(key, value);
    const wrong = await this.wrongChanges(client, [key]);
    this.done++;
    return wrong;
  }

  /** Returns what is wrong with the first `count` keys that were added. */
  async lost(client: TextClient, count = this.added.length): Promise<string[]> {
    const keys = this.added.slice(0, count);
    const values = await read(client, this.kind, keys);
    return keys.filter((key, at) => values[at] !== key).map((key) => `${this.kind} ${key} is lost`);
  }

  /** Returns what is wrong with keys that change. No step may be under way. */
  async wrongChanges(client: TextClient, keys = [...this.last.keys()]): Promise<string[]> {
    const values = await read(client, this.kind, keys);
    return keys.flatMap((key, at) => {
      const allowed = [this.last.get(key), ...(this.unsure.get(key) ?? [])];
      if (allowed.includes(values[at])) return [];
      return [`${this.kind} ${key} is ${values[at]}, but ${allowed[0]} was acknowledged`];
    });
  }

  /** Returns what is wrong with the counters. A transaction without an answer may have counted, or not. */
  async wrongCounts(client: TextClient): Promise<string[]> {
    if (this.kind !== "txn") return [];
    const [left = 0, right = 0] = (await read(client, "txn", this.counters)).map((value) => Number(value ?? 0));
    if (left === right && this.added.length <= left && left <= this.steps) return [];
    return [`the counters are ${left} and ${right}, but ${this.added.length} of ${this.steps} were acknowledged`];
  }

  private get counters(): string[] {
    return COUNTERS.map((key) => this.prefix + key);
  }

  private async write(client: TextClient, fresh: string, key: string, value: Value): Promise<void> {
    if (this.kind === "txn") {
      await client.transaction(async (txn) => {
        for (const counter of this.counters) await txn.put(counter, `${Number((await txn.get(counter)) ?? 0) + 1}`);
        await txn.put(fresh, fresh);
        await (value === undefined ? txn.delete(key) : txn.put(key, value));
      });
      return;
    }
    await client.put(fresh, fresh, this.expiry);
    await (value === undefined ? client.delete(key) : client.put(key, value));
  }
}

export class Load {
  /** What calls have thrown. A procedure may allow that; it never allows `wrong`. */
  readonly errors: string[] = [];
  private readonly wrong: string[] = [];
  private readonly writers: readonly Writer[];
  private loops: Promise<void>[] = [];
  private isPaused = true;
  private lastTs = 0n;

  constructor(
    readonly client: TextClient,
    private readonly mode: Mode,
    writers?: readonly Writer[],
  ) {
    const expiry = "storage.enable-ttl" in MODES[mode].settings ? { ttlSeconds: TTL_SECONDS } : {};
    this.writers = writers ?? MODES[mode].kinds.map((kind) => new Writer(kind, "", expiry));
  }

  /** Returns `key` as a boundary of regions. In V2, `turn` chooses between the kinds of keys. */
  regionKey(key: string, turn = 0): Uint8Array {
    if (MODES[this.mode].settings !== V2) return keyFromRaw(utf8(key));
    const { kind } = this.writers[turn % this.writers.length] as Writer;
    return keyFromRaw(concatBytes(keyspacePrefix(kind, 0), utf8(key)));
  }

  /** A boundary after which no key is written. */
  get idleKey(): Uint8Array {
    return this.regionKey("y", this.writers.length - 1);
  }

  resume(): void {
    if (!this.isPaused) return;
    this.isPaused = false;
    this.loops = this.writers.map((writer) => this.run(writer));
  }

  /** Resolves when no write is under way. */
  async pause(): Promise<void> {
    this.isPaused = true;
    await Promise.all(this.loops);
  }

  /** Waits until every writer has made `steps` more steps. */
  async goesOn(steps = 3): Promise<void> {
    const before = this.writers.map(({ done }) => done);
    await eventually("writes go on", () => this.writers.every(({ done }, at) => done > (before[at] as number) + steps));
  }

  /** As `stopAndCheck`, and then the writers continue. */
  async check(): Promise<void> {
    await this.stopAndCheck();
    this.resume();
  }

  /** Asserts that every acknowledged write has taken effect once, and that nothing was read wrong so far. */
  async stopAndCheck(): Promise<void> {
    await this.pause();
    for (const writer of this.writers) {
      this.wrong.push(...(await writer.lost(this.client)));
      this.wrong.push(...(await writer.wrongChanges(this.client)));
      this.wrong.push(...(await writer.wrongCounts(this.client)));
    }
    await this.checkTimestamp();
    assert.equal(this.wrong, []);
  }

  /** Returns a check that another cluster has the keys that were added up to now. */
  addedSoFar(): (other: TextClient) => Promise<void> {
    const counts = this.writers.map(({ added }) => added.length);
    return async (other) => {
      for (const [at, writer] of this.writers.entries()) {
        assert.ok((counts[at] as number) > 0);
        assert.equal(await writer.lost(other, counts[at]), []);
      }
    };
  }

  /** Ends the writers, also those that wait for a cluster that has failed. */
  async close(): Promise<void> {
    await Promise.all([this.pause(), this.client.close()]);
  }

  private async checkTimestamp(): Promise<void> {
    const before = this.lastTs;
    const ts = await this.client.timestamp();
    if (ts <= before) this.wrong.push(`timestamp ${ts} came after ${before}`);
    if (ts > this.lastTs) this.lastTs = ts;
  }

  private async run(writer: Writer): Promise<void> {
    while (!this.isPaused) {
      try {
        this.wrong.push(...(await writer.step(this.client)));
        if (writer.kind === "txn") await this.checkTimestamp();
      } catch (error) {
        this.errors.push(String(error));
      }
      await sleep(THINK_MS);
    }
  }
}
