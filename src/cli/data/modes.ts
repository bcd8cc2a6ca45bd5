/** Finds out how a cluster's stores keep keys and values, and which kinds of keys they hold. */
import { TikvError } from "../../base/index.js";
import type { ApiVersionName, KeyRange, RawClientConfig } from "../../client/index.js";
import { CtlError } from "../ctl/context.js";
import { withRawClient, withTxnClient } from "./sides.js";
import { hasRecords, rawPairs } from "./versions.js";

const PATIENCE_MS = 15_000;
/** Longest wait for the answer to a question that serves only a hint. */
const HINT_MS = 5000;
/** Pairs of a column family among which a record of a transaction is looked for. */
const PROBED_PAIRS = 1024;

/** Returns the mode of the stores. Throws ClientError when none answers. */
export async function storeMode(config: RawClientConfig): Promise<ApiVersionName> {
  const { connect } = await import("../../client/index.js");
  const given = { ...config, apiVersion: "auto", connectTimeoutMs: PATIENCE_MS } as const;
  const client = await connect(given);
  await client.close();
  return client.apiVersion;
}

/** Throws CtlError for stores that have no transactions; `fix` says what to do instead. */
export function checkTransactional(mode: ApiVersionName, fix: string): void {
  if (mode !== "V1TTL") return;
  throw new CtlError(`stores of API V1 with TTLs have no transactional keys; ${fix}`);
}

/** Returns what `ask` returns; `otherwise` if the cluster refuses or does not answer. */
async function unlessRefused(ask: Promise<boolean>, otherwise: boolean): Promise<boolean> {
  try {
    return await ask;
  } catch (error) {
    if (error instanceof TikvError) return otherwise;
    throw error;
  }
}

/** The kinds of keys that a cluster holds; in API V2, those of one keyspace. */
export class ClusterKinds {
  private constructor(
    private readonly config: RawClientConfig,
    readonly mode: ApiVersionName,
    /**
     * Whether raw requests also see what transactions have stored, which happens in API V1. Who
     * names a column family wants to see it as it is stored, so this is false then.
     */
    readonly showsVersions: boolean,
  ) {}

  /** Throws ClientError when no store answers. */
  static async of(given: RawClientConfig): Promise<ClusterKinds> {
    const { apiVersion = "auto", cf = "" } = given;
    // A client of V1 also serves stores with TTLs, and TiDB's keys on stores of V2.
    const mode = apiVersion === "auto" || apiVersion === "V1" ? await storeMode(given) : apiVersion;
    const config = { ...given, apiVersion: apiVersion === "auto" ? mode : apiVersion };
    const mayShow = mode === "V1" && cf === "";
    const showsVersions = mayShow && (await unlessRefused(hasRecords(config, PROBED_PAIRS), false));
    return new ClusterKinds(config, mode, showsVersions);
  }

  /**
   * Returns whether `range` is seen to have a transactional key. If the question fails, as it does
   * for a client without the right to it, only the records of API V1 count.
   */
  async hasTransactional(range: KeyRange<Uint8Array>): Promise<boolean> {
    return (this.mode === "V2" || this.showsVersions) && this.askTransactional(range);
  }

  /** Returns whether `range` is seen to have a key of the kind that `txn` names; undefined: of either. */
  async hasKeys(range: KeyRange<Uint8Array>, txn: boolean | undefined): Promise<boolean> {
    if (txn === true) return this.askTransactional(range);
    return (
      (txn === undefined && (await this.hasTransactional(range))) || this.seemsToHaveRaw(range)
    );
  }

  private askTransactional(range: KeyRange<Uint8Array>): Promise<boolean> {
    // A call of its own: a server without transactions then answers UNIMPLEMENTED.
    const config = { ...this.config, cf: "", timeoutMs: HINT_MS, batchCommands: false };
    const asked = withTxnClient(config, async (client) => {
      const pairs = (await client.snapshot()).scan({ ...range, keyOnly: true, limit: 1 });
      return (await pairs.next()).done !== true;
    });
    return unlessRefused(asked, this.showsVersions);
  }

  /**
   * Returns whether `range` has a raw key. In API V1 it may have to pass all long values of
   * transactions first; after `passedMax` of them the answer is false.
   */
  hasRaw(range: KeyRange<Uint8Array>, passedMax = Infinity): Promise<boolean> {
    return withRawClient(this.config, async (client) => {
      const options = { ...range, keyOnly: true };
      const pairs = this.showsVersions
        ? rawPairs(this.config, client, client.scan({ ...options, limit: passedMax + 1 }))
        : client.scan({ ...options, limit: 1 });
      for await (const _ of pairs) return true;
      return false;
    });
  }

  /** As hasRaw, for a hint: it gives up early, and a failed question counts as no. */
  seemsToHaveRaw(range: KeyRange<Uint8Array>, passedMax = PROBED_PAIRS): Promise<boolean> {
    return unlessRefused(this.hasRaw(range, passedMax), false);
  }
}
