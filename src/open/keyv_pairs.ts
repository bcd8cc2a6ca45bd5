/**
 * The key layout of one Keyv namespace. Each method passes its writes to the client before it awaits anything, so they
 * take effect in the order of the calls.
 */
import type { ArrayKey, Client, Snapshot, TextForm } from "../client/index.js";
import { invalidArgument } from "../client/internal.js";

/** PERSISTED: the first part of all keys. */
const ROOT = "keyv";
/**
 * PERSISTED: the former prefix of all Keyv 6 pairs, written by an adapter that did not know the namespace. Each pair is
 * under "namespace::key", or under its plain key if it has no namespace.
 */
const MIXED = [ROOT, ""];
const SEPARATOR = "::";
const AFTER_SEPARATOR = ":;";
/** PERSISTED: the prefix for Keyv 6 without a namespace, and the marker that clear() was called there. */
const UNNAMED = [ROOT, false];
const UNNAMED_CLEARED = [ROOT, true];
const DELETE_BATCH_KEYS = 1024;

type Reader = Client<TextForm> | Snapshot<TextForm>;

export class KeyvPairs {
  constructor(
    protected readonly client: Client<TextForm>,
    protected readonly namespace: string,
  ) {}

  get(key: string): Promise<string | undefined> {
    return this.client.get(this.keyOf(key));
  }

  getMany(keys: readonly string[]): Promise<(string | undefined)[]> {
    return this.client.batchGet(keys.map((key) => this.keyOf(key)));
  }

  set(key: string, value: string, ttlSeconds: number): Promise<void> {
    return this.client.put(this.keyOf(key), value, { ttlSeconds });
  }

  async delete(key: string): Promise<boolean> {
    return (await this.client.getAndDelete(this.keyOf(key))) !== undefined;
  }

  clear(): Promise<void> {
    return this.client.deleteRange({ prefix: this.prefix() });
  }

  async *entries(source: Reader = this.client): AsyncGenerator<[string, string]> {
    for await (const { key, value } of source.scan({ prefix: this.prefix() })) yield [nameOf(key), value];
  }

  protected prefix(): ArrayKey {
    return [ROOT, this.namespace];
  }

  protected keyOf(key: string): ArrayKey {
    return [...this.prefix(), key];
  }
}

/** Pairs that may still be stored under a former key. Each stays there until it is written or deleted. */
abstract class MovingPairs extends KeyvPairs {
  /** If this key exists, all pairs under former keys are hidden. */
  protected readonly hiddenBy: ArrayKey | undefined;

  override async get(key: string): Promise<string | undefined> {
    return (await this.getMany([key]))[0];
  }

  override async getMany(keys: readonly string[]): Promise<(string | undefined)[]> {
    const places = keys.flatMap((key) => [this.keyOf(key), this.formerKeyOf(key)]);
    const values = await this.client.batchGet(this.hiddenBy ? [...places, this.hiddenBy] : places);
    const seesFormer = values[places.length] === undefined;
    return keys.map((_, i) => values[2 * i] ?? (seesFormer ? values[2 * i + 1] : undefined));
  }

  override set(key: string, value: string, ttlSeconds: number): Promise<void> {
    // If the former key and the current key are the same, the put wins, because it comes later in the batch.
    const batch = this.client.batch().delete(this.formerKeyOf(key));
    return batch.put(this.keyOf(key), value, { ttlSeconds }).write();
  }

  override async delete(key: string): Promise<boolean> {
    const { client } = this;
    const places = [this.formerKeyOf(key), this.keyOf(key)];
    const [former, own] = await Promise.all(places.map((place) => client.getAndDelete(place)));
    return own !== undefined || (former !== undefined && (await this.seesFormer(client)));
  }

  protected async seesFormer(source: Reader): Promise<boolean> {
    return this.hiddenBy === undefined || (await source.get(this.hiddenBy)) === undefined;
  }

  protected abstract formerKeyOf(key: string): ArrayKey;
}

export function sharedAdapter(namespaces: Iterable<string>): Error {
  const names = [...namespaces].map((name) => (name === "" ? "none" : JSON.stringify(name)));
  return invalidArgument(
    `one KeyvRutile cannot tell the namespaces ${names.join(" and ")} apart; give ` +
      "each Keyv its own adapter, on the same directory or client",
  );
}

/**
 * Several Keyv 5 instances on one adapter. Each prefixes its keys with its namespace, so a call without such a key
 * cannot be attributed. The former keys of all pairs are under the namespace that was set last.
 */
export class SharedPairs extends MovingPairs {
  constructor(
    client: Client<TextForm>,
    last: string,
    private readonly namespaces: readonly string[],
  ) {
    super(client, last);
  }

  override async clear(): Promise<void> {
    throw sharedAdapter(this.namespaces);
  }

  override async *entries(): AsyncGenerator<[string, string]> {
    for await (const entry of super.entries()) if (entry[0].startsWith(`${this.namespace}:`)) yield entry;
  }

  protected override keyOf(key: string): ArrayKey {
    const owners = this.namespaces.filter((name) => key.startsWith(`${name}:`));
    if (owners.length !== 1) throw sharedAdapter(this.namespaces);
    return [ROOT, ...owners, key];
  }

  protected formerKeyOf(key: string): ArrayKey {
    return super.keyOf(key);
  }
}

/**
 * The former keys of Keyv 6 are under MIXED. They cannot be migrated in one pass, because "a::b" may be a key without a
 * namespace, or the key "b" in the namespace "a".
 */
export class Keyv6Pairs extends MovingPairs {
  protected override readonly hiddenBy = this.namespace === "" ? UNNAMED_CLEARED : undefined;

  override async clear(): Promise<void> {
    const mixed = this.namespace === "" ? this.hideMixed() : this.client.deleteRange(this.mixedRange());
    await Promise.all([mixed, super.clear()]);
  }

  override async *entries(): AsyncGenerator<[string, string]> {
    // One snapshot, because a set moves its pair from the second range to the first.
    const snapshot = await this.client.snapshot();
    try {
      yield* super.entries(snapshot);
      if (!(await this.seesFormer(snapshot))) return;
      const { length } = nameOf(this.formerKeyOf(""));
      for await (const { key, value } of snapshot.scan(this.mixedRange())) yield [nameOf(key).slice(length), value];
    } finally {
      snapshot.close();
    }
  }

  protected override prefix(): ArrayKey {
    return this.namespace === "" ? UNNAMED : super.prefix();
  }

  /** Hides all of MIXED from the Keyv without a namespace, and deletes the pairs that cannot belong to a namespace. */
  private async hideMixed(): Promise<void> {
    const { client } = this;
    await client.put(UNNAMED_CLEARED, "1");
    const own: ArrayKey[] = [];
    for await (const { key } of client.scan({ prefix: MIXED, keyOnly: true })) {
      if (!nameOf(key).includes(SEPARATOR)) own.push(key);
      if (own.length === DELETE_BATCH_KEYS) await client.batchDelete(own.splice(0));
    }
    await client.batchDelete(own);
  }

  protected formerKeyOf(key: string): ArrayKey {
    return [...MIXED, this.namespace === "" ? key : this.namespace + SEPARATOR + key];
  }

  private mixedRange(): { prefix: ArrayKey } | { start: ArrayKey; end: ArrayKey } {
    if (this.namespace === "") return { prefix: MIXED };
    return { start: this.formerKeyOf(""), end: [...MIXED, this.namespace + AFTER_SEPARATOR] };
  }
}

function nameOf(key: ArrayKey): string {
  return key.at(-1) as string;
}
