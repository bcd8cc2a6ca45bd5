/**
 * Where the pairs of one namespace of Keyv lie. Each method hands its writes to the client before it awaits
 * anything, so they take effect in the order of the calls.
 */
import type { ArrayKey, Client, Snapshot, TextForm } from "../client/index.js";
import { invalidArgument } from "../client/internal.js";

/** PERSISTED: the first part of all keys. */
const ROOT = "keyv";
/**
 * PERSISTED: where an adapter that is not told the namespace has put all pairs of Keyv 6, each under
 * "namespace::key", or without a namespace under its key.
 */
const MIXED = [ROOT, ""];
const SEPARATOR = "::";
const AFTER_SEPARATOR = ":;";
/** PERSISTED: the prefix of Keyv 6 without a namespace, and the mark that it was cleared. */
const UNNAMED = [ROOT, false];
const UNNAMED_CLEARED = [ROOT, true];
const SWEPT_AT_ONCE = 1024;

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

/** Pairs that may still lie in a former place. Each stays there until it is written or deleted. */
abstract class MovingPairs extends KeyvPairs {
  /** A key whose presence hides all former places. */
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
    // Where both places are one, the later write of the batch counts.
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
 * Several Keyvs of version 5 on one adapter. Each begins its keys with its namespace; a call without such a key
 * could be anyone's. The former place of all pairs is the namespace that was named last.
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
 * The former places of Keyv 6 are in MIXED. They cannot be sorted out at once: nothing tells whether "a::b" is a
 * key without a namespace, or the key "b" of "a".
 */
export class Keyv6Pairs extends MovingPairs {
  protected override readonly hiddenBy = this.namespace === "" ? UNNAMED_CLEARED : undefined;

  override async clear(): Promise<void> {
    const mixed = this.namespace === "" ? this.leaveMixed() : this.client.deleteRange(this.mixedRange());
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

  /** Hides all of MIXED from the Keyv without a namespace, and deletes what cannot be another's. */
  private async leaveMixed(): Promise<void> {
    const { client } = this;
    await client.put(UNNAMED_CLEARED, "1");
    const own: ArrayKey[] = [];
    for await (const { key } of client.scan({ prefix: MIXED, keyOnly: true })) {
      if (!nameOf(key).includes(SEPARATOR)) own.push(key);
      if (own.length === SWEPT_AT_ONCE) await client.batchDelete(own.splice(0));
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
