/** `rutile/keyv`: a storage adapter for Keyv 5 and 6. The layout of its keys is in keyv_pairs.ts. */
import { EventEmitter } from "node:events";
import { setImmediate as nextTurn } from "node:timers/promises";
import { ClientError } from "../client/index.js";
import { AdapterClient, isClient, type Source } from "./adapter_client.js";
import { CallLimiter } from "./call_limiter.js";
import { Keyv6Pairs, KeyvPairs, SharedPairs, sharedAdapter } from "./keyv_pairs.js";
import type { OpenOptions } from "./target.js";

/**
 * Keyv 6 passes its namespace only to an adapter that has these methods. Keyv 5 must not see them: it expects a
 * different result from deleteMany(), and it would trust has(), although stores expire keys by whole seconds and only
 * Keyv knows the exact millisecond.
 */
function methodsForKeyv6(store: KeyvRutile) {
  return {
    has: async (key: string) => (await store.get(key)) !== undefined,
    hasMany: async (keys: readonly string[]) => (await store.getMany(keys)).map((value) => value !== undefined),
    setMany: async (entries: readonly { key: string; value: string; ttl?: number }[]) =>
      Promise.all(entries.map(({ key, ttl, value }) => store.set(key, value, ttl))),
    deleteMany: async (keys: readonly string[]) => Promise.all(keys.map((key) => store.delete(key))),
  };
}

/**
 * The adapter for Keyv: `new Keyv({ store: new KeyvRutile("./data") })`. Give each namespace its own adapter. An
 * adapter with several namespaces rejects the calls that it cannot attribute to one of them. Adapters can share a
 * directory or a client.
 */
export class KeyvRutile extends EventEmitter {
  /** Keyv 5 offers iterator() only for the dialects that it knows. etcd orders its keys as this adapter does. */
  readonly opts = { dialect: "etcd" };
  private readonly client: AdapterClient;
  private readonly isBorrowed: boolean;
  private _namespace: string | undefined;
  /** All namespaces, if several Keyv 5 instances with different namespaces use this adapter. */
  private shared: readonly string[] | undefined;
  private isKeyv6 = false;
  /**
   * Each Keyv instance adds an error listener before it sets its namespace, so the listeners count the instances. This
   * is the count after the first instance.
   */
  private firstListeners: number | undefined;
  /**
   * Whether a further Keyv 6 instance has attached without a namespace. It would use the first instance's namespace.
   */
  private hasUnnamedGuest = false;
  private readonly limiter = new CallLimiter();
  private readonly inFlight = new Set<Promise<unknown>>();
  private closing: Promise<void> | undefined;

  /** Opens `source` on the first call to the adapter. */
  constructor(source: Source, options?: OpenOptions) {
    super();
    this.client = new AdapterClient(source, options);
    this.isBorrowed = isClient(source);
  }

  /**
   * Keyv 6 reads this property before anything else, and Keyv 5 never reads it, so it is the only way to detect the
   * version. When there are no capabilities, Keyv 6 passes TTLs as Keyv 5 does.
   */
  get capabilities(): undefined {
    const listeners = this.listenerCount("error") + 1;
    this.firstListeners ??= listeners;
    this.hasUnnamedGuest = listeners > this.firstListeners;
    this.isKeyv6 = true;
    Object.assign(this, methodsForKeyv6(this));
    return undefined;
  }

  /** Set by Keyv. A Keyv instance may change the namespace as long as no other instance uses this adapter. */
  get namespace(): string | undefined {
    return this._namespace;
  }

  set namespace(namespace: string | undefined) {
    const listeners = this.listenerCount("error");
    if (listeners > 0) this.firstListeners ??= listeners;
    this.hasUnnamedGuest = false;
    const [before, named] = [this._namespace ?? "", namespace ?? ""];
    if (listeners > (this.firstListeners ?? 0) && named !== before) {
      if (this.isKeyv6) throw sharedAdapter([before, named]);
      this.shared = [...new Set([...(this.shared ?? [before]), named])];
      // Keyv 5 binds this method right after setting the namespace, so each instance keeps its own iterator.
      this.iterator = () => this.entries(named);
    }
    this._namespace = namespace;
  }

  async get<Value = string>(key: string): Promise<Value | undefined> {
    return (await this.call((pairs) => pairs.get(key))) as Value | undefined;
  }

  async getMany<Value = string>(keys: readonly string[]): Promise<(Value | undefined)[]> {
    return (await this.call((pairs) => pairs.getMany(keys))) as (Value | undefined)[];
  }

  /** The store deletes the pair within a second after `ttlMs`. */
  async set(key: string, value: string, ttlMs = 0): Promise<boolean> {
    const seconds = Math.ceil(ttlMs / 1000);
    // For Keyv, 0 means no expiry, and a negative TTL has already expired.
    const ttlSeconds = ttlMs < 0 ? 1 : Number.isSafeInteger(seconds) && seconds > 0 ? seconds : Infinity;
    await this.call((pairs) => pairs.set(key, value, ttlSeconds), typeof value === "string" ? value.length : 0);
    return true;
  }

  /** Returns whether the key had a value. Among concurrent calls, only one returns true. */
  async delete(key: string): Promise<boolean> {
    return this.call((pairs) => pairs.delete(key));
  }

  /** Deletes the pairs of the namespace. */
  async clear(): Promise<void> {
    await this.call((pairs) => pairs.clear());
  }

  /** Yields `[key, value]` for each pair of the namespace. */
  async *iterator<Value = string>(): AsyncGenerator<[string, Awaited<Value>], void> {
    yield* this.entries<Value>(this.shared?.[0]);
  }

  /**
   * Waits for the calls in progress, and rejects new calls in the meantime. If this adapter opened the client, the
   * client is then closed; until then, it keeps the process alive. A call made after disconnect() has finished reopens
   * the client.
   */
  async disconnect(): Promise<void> {
    // Keyv awaits its serializer, so a set that was called earlier arrives later.
    await nextTurn();
    // Assertions: each call reports its error to its own caller.
    const settled = Promise.allSettled(this.inFlight);
    if (!this.isBorrowed) this.closing ??= this.closeAfter(settled);
    await (this.closing ?? settled);
  }

  private async closeAfter(calls: Promise<unknown>): Promise<void> {
    try {
      await calls;
      await this.client.close();
    } finally {
      this.closing = undefined;
    }
  }

  /** Keyv 5 drops entries outside the namespace that was set last, so only that namespace can be iterated. */
  private async *entries<Value>(asked: string | undefined): AsyncGenerator<[string, Awaited<Value>], void> {
    if (this.shared !== undefined && asked !== this.namespace) throw sharedAdapter(this.shared);
    yield* (await this.call(async (pairs) => pairs.entries())) as AsyncGenerator<[string, Awaited<Value>]>;
  }

  /** Every method goes through here, so calls reach the client in the order in which they were made. */
  private async call<T>(work: (pairs: KeyvPairs) => Promise<T>, dataBytes = 0): Promise<T> {
    const { namespace = "", shared } = this;
    if (this.hasUnnamedGuest && namespace !== "") throw sharedAdapter([namespace, ""]);
    if (this.closing !== undefined) {
      const remedy = "Await each call before disconnect().";
      throw new ClientError("RUTILE:Client:Closed", "the adapter is disconnecting", { remedy });
    }
    const Pairs = this.isKeyv6 ? Keyv6Pairs : KeyvPairs;
    const result = this.client.get().then(({ text }) => {
      const pairs = shared ? new SharedPairs(text, namespace, shared) : new Pairs(text, namespace);
      return this.limiter.run(async () => work(pairs), dataBytes);
    });
    this.inFlight.add(result);
    return result.finally(() => this.inFlight.delete(result));
  }
}

// biome-ignore lint/style/noDefaultExport: Keyv's adapters are imported this way.
export default KeyvRutile;
