/** `rutile/keyv`: a storage adapter for Keyv. Its pairs have the keys `["keyv", namespace, key]`. */
import { EventEmitter } from "node:events";
import type { ArrayKey, Client, TextForm } from "../client/index.js";
import { AdapterClient, type Source } from "./source.js";
import type { OpenOptions } from "./target.js";

/**
 * `new Keyv({ store: new KeyvRutile("./data") })`. Each Keyv needs an adapter of its own, which holds its
 * namespace. Several adapters can share a directory or a client.
 *
 * It has no has(): stores count whole seconds, and only Keyv knows the millisecond of an expiry.
 */
export class KeyvRutile extends EventEmitter {
  /** Keyv 5 offers iterator() only for the dialects that it knows; etcd's keys are ordered like these. */
  readonly opts = { dialect: "etcd" };
  /** Set by Keyv. */
  namespace: string | undefined = undefined;
  private readonly client: AdapterClient;

  /** Opens `source` at the first call. */
  constructor(source: Source, options?: OpenOptions) {
    super();
    this.client = new AdapterClient(source, options);
  }

  async get<Value = string>(key: string): Promise<Value | undefined> {
    return (await (await this.text()).get(this.keyOf(key))) as Value | undefined;
  }

  async getMany<Value = string>(keys: readonly string[]): Promise<(Value | undefined)[]> {
    const values = await (await this.text()).batchGet(keys.map((key) => this.keyOf(key)));
    return values as (Value | undefined)[];
  }

  /** The store deletes the pair within a second after `ttlMs`. */
  async set(key: string, value: string, ttlMs = 0): Promise<boolean> {
    const seconds = Math.ceil(ttlMs / 1000);
    // A time that is over already must not turn into 0, which means never.
    const ttlSeconds = ttlMs < 0 ? 1 : Number.isSafeInteger(seconds) ? seconds : 0;
    await (await this.text()).put(this.keyOf(key), value, { ttlSeconds });
    return true;
  }

  /** Returns whether the key had a value; of concurrent calls, one is told so. */
  async delete(key: string): Promise<boolean> {
    const [client, name] = [await this.client.get(), this.keyOf(key)];
    for (let value = await client.get(name); value !== undefined; ) {
      const { deleted, previous } = await client.compareAndDelete(name, value);
      if (deleted) return true;
      value = previous;
    }
    return false;
  }

  /** Deletes the pairs of the namespace. */
  async clear(): Promise<void> {
    await (await this.text()).deleteRange({ prefix: this.prefix() });
  }

  /** Yields `[key, value]` for each pair of the namespace. */
  async *iterator<Value = string>(): AsyncGenerator<[string, Awaited<Value>], void> {
    for await (const { key, value } of (await this.text()).scan({ prefix: this.prefix() })) {
      yield [key.at(-1) as string, value as Awaited<Value>];
    }
  }

  /** Closes the client, if this adapter has opened it. Until then it keeps the process alive. */
  disconnect(): Promise<void> {
    return this.client.close();
  }

  private async text(): Promise<Client<TextForm>> {
    return (await this.client.get()).text;
  }

  private prefix(): ArrayKey {
    return ["keyv", this.namespace ?? ""];
  }

  private keyOf(key: string): ArrayKey {
    return [...this.prefix(), key];
  }
}

// biome-ignore lint/style/noDefaultExport: Keyv's adapters are imported this way.
export default KeyvRutile;
