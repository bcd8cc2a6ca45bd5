/** Holds the connections to each store, by its address. */
import { assert, err } from "../../base/index.js";
import { type ClientTls, isPortless } from "../../rpc/tls/index.js";
import type { HasMoved, SendReply } from "./batch_conn.js";
import type { CommandName } from "./commands.js";
import type { DirectPort } from "./direct_port.js";
import type { FeedCall, FeedListener } from "./feed_call.js";
import { type RpcPoolOptions, StoreConn } from "./store_conn.js";

const CLOSED = err({ kind: "unreachable", message: "the client is closed", sent: false } as const);

export class RpcPool {
  readonly noticesSilence = true;
  readonly direct: DirectPort = {
    stampsWrites: false,
    reaches: (address) => !this.#isClosed && this.#store(address).takesDirect,
    call: (path, request, limits, address) =>
      this.#isClosed ? Promise.resolve(CLOSED) : this.#store(address).call(path, request, limits),
  };
  /** Called when a store first appears unresponsive. Other servers on the same host may be affected too. */
  onQuiet = (): void => {};
  readonly #options: RpcPoolOptions;
  readonly #tls: ClientTls | undefined;
  readonly #stores = new Map<string, StoreConn>();
  /** Connections that were replaced by redial(). They stay until their requests have ended. */
  readonly #retired = new Set<StoreConn>();
  #isClosed = false;

  constructor(options: RpcPoolOptions, tls?: ClientTls) {
    this.#tls = tls;
    this.#options = options;
  }

  /** See StoreRpc.send(). */
  async send(
    address: string,
    command: CommandName,
    request: object,
    timeoutMs: number,
    signal?: AbortSignal,
    mostMs = timeoutMs,
    hasMoved?: HasMoved,
  ): Promise<SendReply> {
    if (this.#isClosed) return CLOSED;
    return this.#store(address).send(command, request, { timeoutMs, mostMs, signal, hasMoved });
  }

  /** Finds out which stores are silent before a request needs them. */
  checkStores(): void {
    for (const store of this.#stores.values()) store.check();
  }

  /** See StoreRpc.redial(). */
  redial(address: string): void {
    const store = this.#stores.get(address);
    if (store === undefined || store.isFresh || isPortless(address)) return;
    this.#stores.delete(address);
    this.#retired.add(store);
    store.retire(() => {
      this.#retired.delete(store);
      store.close();
    });
  }

  /** See StoreRpc.openFeed(). Watches end before their pool is closed. */
  openFeed(address: string, listener: FeedListener): FeedCall {
    assert(!this.#isClosed, "a closed pool opens no stream");
    return this.#store(address).openFeed(listener);
  }

  /** See StoreRpc.endIdleStreams(). */
  endIdleStreams(): void {
    for (const store of this.#stores.values()) store.endIdleStreams();
  }

  /** Closes all connections; pending requests fail. */
  close(): void {
    this.#isClosed = true;
    for (const store of [...this.#stores.values(), ...this.#retired]) store.close();
    this.#stores.clear();
    this.#retired.clear();
  }

  #store(address: string): StoreConn {
    let store = this.#stores.get(address);
    if (store === undefined) {
      store = new StoreConn(address, this.#options, this.#tls, () => this.onQuiet());
      this.#stores.set(address, store);
    }
    return store;
  }
}
