/** Finds out how a cluster's stores keep keys and values, and which kinds of keys they hold. */
import { TikvError, ToolError } from "../../base/index.js";
import type { ApiVersionName, KeyRange, RawClientConfig } from "../../client/index.js";
import { isMainlyTransactional, STRAY_PAIRS_LIMIT } from "../../format/codec/index.js";
import { snapshotAt, withRawClient, withTxnClient } from "./sides.js";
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

/** Throws ToolError for stores that have no transactions; `fix` says what to do instead. */
export function checkTransactional(mode: ApiVersionName, fix: string): void {
  if (mode !== "V1TTL") return;
  throw new ToolError(`stores of API V1 with TTLs have no transactional keys; ${fix}`);
}

/**
 * "hint": a question that gets no answer soon counts as a no, so that a command on one key does not depend on other
 * Regions. "certain": it waits as long as its client does, and then throws. Only a refusal counts as a no.
 */
type Certainty = "hint" | "certain";

/**
 * Returns what `ask` returns, or `otherwise` as `certainty` says. A server without room for the question's connection
 * may have room for the command's next one, which would then read the wrong kind of keys, so even a hint throws then.
 */
async function unlessRefused<T>(certainty: Certainty, ask: Promise<T>, otherwise: T): Promise<T> {
  try {
    return await ask;
  } catch (error) {
    const { PORT_FULL_TEXT } = await import("../../rpc/tls/index.js");
    if (!(error instanceof TikvError) || error.message.includes(PORT_FULL_TEXT)) throw error;
    const { isPassing } = await import("../../client/internal.js");
    if (certainty === "certain" && isPassing(error)) throw error;
    return otherwise;
  }
}

async function countUpTo(limit: number, pairs: AsyncIterable<unknown>): Promise<number> {
  let count = 0;
  for await (const _ of pairs) if (++count === limit) break;
  return count;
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
    private readonly at: bigint | undefined,
    private readonly certainty: Certainty,
  ) {}

  /** Transactional keys count as of `at`, or now. Throws ClientError when no store answers. */
  static async of(given: RawClientConfig, at?: bigint, certainty: Certainty = "hint"): Promise<ClusterKinds> {
    const { apiVersion = "auto", cf = "" } = given;
    // A client of V1 also serves stores with TTLs, and TiDB's keys on stores of V2.
    const mode = apiVersion === "auto" || apiVersion === "V1" ? await storeMode(given) : apiVersion;
    const config = { ...given, apiVersion: apiVersion === "auto" ? mode : apiVersion };
    const mayShow = mode === "V1" && cf === "";
    const showsVersions = mayShow && (await unlessRefused(certainty, hasRecords(config, PROBED_PAIRS), false));
    return new ClusterKinds(config, mode, showsVersions, at, certainty);
  }

  /**
   * Returns whether `range` is seen to have a transactional key. If the question is refused, as it is
   * for a client without the right to it, only the records of API V1 count.
   */
  async hasTransactional(range: KeyRange<Uint8Array>): Promise<boolean> {
    return (this.mode === "V2" || this.showsVersions) && this.askTransactional(range);
  }

  /** Returns whether `range` is seen to have a key of the kind that `txn` names; undefined: of either. */
  async hasKeys(range: KeyRange<Uint8Array>, txn: boolean | undefined): Promise<boolean> {
    if (txn === true) return this.askTransactional(range);
    return (txn === undefined && (await this.hasTransactional(range))) || this.seemsToHaveRaw(range);
  }

  /** As hasKeys, for the choice between texts and arrays: a stray text must not hide all arrays. */
  async hasTexts(range: KeyRange<Uint8Array>, txn: boolean | undefined): Promise<boolean> {
    if (!(await this.hasKeys(range, txn))) return false;
    return txn !== undefined || !(await this.isTransactional()) || this.askTransactional(range);
  }

  /**
   * Returns whether the cluster is one of transactional keys: it has some, and no raw ones but strays.
   * Servers of API V2 are meant to hold both kinds, so no raw pair is a stray there. `passedMax` is that
   * of hasRaw.
   */
  async isTransactional(passedMax = PROBED_PAIRS): Promise<boolean> {
    if (this.mode !== "V2" && !this.showsVersions) return false;
    const { isPortless } = await import("../../rpc/tls/index.js");
    const isDirectory = [this.config.pdEndpoints ?? []].flat().some(isPortless);
    const limit = this.mode === "V2" && !isDirectory ? 1 : STRAY_PAIRS_LIMIT;
    const raw = await unlessRefused(this.certainty, this.countRaw({}, limit, passedMax), limit);
    if (raw === limit) return false;
    return isMainlyTransactional(await this.countTransactional({}, raw + 1), raw, isDirectory);
  }

  private async askTransactional(range: KeyRange<Uint8Array>): Promise<boolean> {
    return (await this.countTransactional(range, 1)) > 0;
  }

  private countTransactional(range: KeyRange<Uint8Array>, limit: number): Promise<number> {
    const patience = this.certainty === "hint" ? { timeoutMs: HINT_MS } : {};
    // A call of its own: a server without transactions then answers UNIMPLEMENTED.
    const config = { ...this.config, ...patience, cf: "", batchCommands: false };
    const asked = withTxnClient(config, async (client) => {
      const snapshot = await (this.at === undefined ? client.snapshot() : snapshotAt(client, this.at));
      return countUpTo(limit, snapshot.scan({ ...range, keyOnly: true, limit }));
    });
    return unlessRefused(this.certainty, asked, this.showsVersions ? limit : 0);
  }

  /**
   * Returns whether `range` has a raw key. In API V1 it may have to pass all long values of
   * transactions first; after `passedMax` of them the answer is false.
   */
  async hasRaw(range: KeyRange<Uint8Array>, passedMax = Infinity): Promise<boolean> {
    return (await this.countRaw(range, 1, passedMax)) > 0;
  }

  private countRaw(range: KeyRange<Uint8Array>, limit: number, passedMax: number): Promise<number> {
    return withRawClient(this.config, async (client) => {
      const options = { ...range, keyOnly: true };
      const pairs = this.showsVersions
        ? rawPairs(this.config, client, client.scan({ ...options, limit: passedMax + limit }))
        : client.scan({ ...options, limit });
      return countUpTo(limit, pairs);
    });
  }

  /** As hasRaw, for a hint: it gives up early, and a refused question counts as no. */
  seemsToHaveRaw(range: KeyRange<Uint8Array>, passedMax = PROBED_PAIRS): Promise<boolean> {
    return unlessRefused(this.certainty, this.hasRaw(range, passedMax), false);
  }
}
