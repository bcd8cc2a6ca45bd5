/** Finds out how a cluster's stores keep keys and values, and which kinds of keys they hold. */

import { TikvError, ToolError } from "../../base/index.js";
import type { ApiVersionName, KeyRange } from "../../client/index.js";
import type { ClientConfig } from "../../client/internal.js";
import { hasRecords, isPassing, PROBED_PAIRS } from "../../client/internal.js";
import { snapshotAt, withClient } from "./sides.js";
import { withRawOnlyReader } from "./versions.js";

const PATIENCE_MS = 15_000;
/** Batches without a raw key after which the search for a hint ends. */
const HINT_BATCHES = 4;

/** Returns the mode of the stores. Throws ClientError when none answers. */
export async function storeMode(config: ClientConfig): Promise<ApiVersionName> {
  const { connect } = await import("../../client/index.js");
  const given = { connectTimeoutMs: PATIENCE_MS, ...config, apiVersion: "auto" } as const;
  const client = await connect(given);
  await client.close();
  return client.apiVersion;
}

/** Throws ToolError for stores that have no transactions; `fix` says what to do instead. */
export function checkTransactional(mode: ApiVersionName, fix: string): void {
  if (mode !== "V1TTL") return;
  throw new ToolError(`stores of API V1 with TTLs have no transactional keys; ${fix}`);
}

/**
 * Returns what `ask` returns, or false if the stores refuse the question, as they do for a client without the right to
 * it. A cluster that does not answer, or has no room for the connection, is an error.
 */
async function unlessRefused(ask: Promise<boolean>): Promise<boolean> {
  try {
    return await ask;
  } catch (error) {
    const { PORT_FULL_TEXT } = await import("../../rpc/tls/index.js");
    if (!(error instanceof TikvError) || error.message.includes(PORT_FULL_TEXT) || isPassing(error)) throw error;
    return false;
  }
}

async function hasAny(pairs: AsyncIterable<unknown>): Promise<boolean> {
  for await (const _ of pairs) return true;
  return false;
}

/** The kinds of keys that a cluster holds; in API V2, those of one keyspace. */
export class ClusterKinds {
  private constructor(
    private readonly config: ClientConfig,
    readonly mode: ApiVersionName,
    private readonly at: bigint | undefined,
  ) {}

  /** Transactional keys count as of `at`, or now. Throws ClientError when no store answers. */
  static async of(given: ClientConfig, at?: bigint): Promise<ClusterKinds> {
    const { apiVersion = "auto" } = given;
    // A client of V1 also serves stores with TTLs, and TiDB's keys on stores of V2.
    const mode = apiVersion === "auto" || apiVersion === "V1" ? await storeMode(given) : apiVersion;
    const config = { ...given, apiVersion: apiVersion === "auto" ? mode : apiVersion };
    return new ClusterKinds(config, mode, at);
  }

  /**
   * Returns whether raw requests for `range` may also see what transactions have stored, which happens in API V1. Only
   * the Regions of `range` have to answer. A named column family is shown as it is stored, so the answer is false then.
   */
  async showsVersions(range: KeyRange<Uint8Array>): Promise<boolean> {
    const { config, mode } = this;
    return mode === "V1" && !config.cf && unlessRefused(hasRecords(config, PROBED_PAIRS, range));
  }

  /** Returns whether `range` has a key of one kind that this client may read. */
  hasKeys(range: KeyRange<Uint8Array>, isTxn: boolean): Promise<boolean> {
    return unlessRefused(isTxn ? this.hasTransactional(range) : this.hasRaw(range, Infinity));
  }

  /** Returns whether `range` has a raw key, for a hint: it gives up early, and a refused question counts as no. */
  seemsToHaveRaw(range: KeyRange<Uint8Array>): Promise<boolean> {
    return unlessRefused(this.hasRaw(range, HINT_BATCHES));
  }

  private hasTransactional(range: KeyRange<Uint8Array>): Promise<boolean> {
    return withClient(this.config, async (client) => {
      const snapshot = await snapshotAt(client, this.at);
      return hasAny(snapshot.scan({ ...range, keyOnly: true, limit: 1 }));
    });
  }

  /** In API V1 it may have to pass all long values of transactions first; after `batchesMax` the answer is false. */
  private hasRaw(range: KeyRange<Uint8Array>, batchesMax: number): Promise<boolean> {
    return withClient(this.config, async (client) => {
      if (!(await this.showsVersions(range))) return hasAny(client.scan({ ...range, keyOnly: true, limit: 1 }));
      return withRawOnlyReader(this.config, client, async (reader) => {
        let passed = 0;
        for await (const { length } of reader.read(range)) if (length > 0 || ++passed === batchesMax) return length > 0;
        return false;
      });
    });
  }
}
