/** RawClient: a client for raw keys and values alone. */
import { setMaxListeners } from "node:events";
import type { PdClient } from "../../pd_client/index.js";
import { BYTES } from "../coding.js";
import { type ClientParts, connectParts } from "../connect.js";
import { type GivenRawOptions, RAW_CLIENT_DEFAULTS, type RawClientOptions } from "../options/client.js";
import { clientOptions } from "../options/kinds.js";
import { PairOperations } from "../pairs/operations.js";
import { type PublishedPd, publishedPd } from "../published_pd.js";
import { retryingPd } from "../retrying_pd.js";
import { RawPairs } from "./pairs.js";
import { RawRequests } from "./requests.js";

/** The required and the optional options of a RawClient. */
export interface RawClientConfig extends GivenRawOptions {
  /** The addresses of PD, such as "host:2379"; at least one. */
  readonly pdEndpoints: readonly string[];
}

export class RawClient extends PairOperations {
  readonly #parts: ClientParts;
  readonly #pd: PublishedPd;
  readonly #closing: AbortController;

  private constructor(options: RawClientOptions, parts: ClientParts & { readonly pd: PdClient }) {
    const closing = new AbortController();
    setMaxListeners(0, closing.signal);
    super(new RawPairs(new RawRequests(parts, options, closing.signal)), BYTES);
    this.#parts = parts;
    this.#pd = publishedPd(retryingPd(parts.pd, options));
    this.#closing = closing;
  }

  /**
   * Connects to PD and returns a client, which keeps the process alive until close(). Throws
   * PdUnavailable when no PD answers within timeoutMs and the retry budget.
   */
  static async connect(config: RawClientConfig): Promise<RawClient> {
    const options: RawClientOptions = clientOptions(RAW_CLIENT_DEFAULTS, config);
    return new RawClient(options, await connectParts(options, "raw"));
  }

  /** The client for PD. Its calls are retried while PD is unavailable. close() also closes this PD client. */
  get pd(): PublishedPd {
    return this.#pd;
  }

  /** Closes all connections; pending operations throw. */
  close(): void {
    this.#closing.abort();
    this.#parts.rpc.close();
    this.#pd.close();
  }

  [Symbol.asyncDispose](): Promise<void> {
    this.close();
    return Promise.resolve();
  }
}
