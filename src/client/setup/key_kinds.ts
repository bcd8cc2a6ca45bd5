/**
 * Keeps a client from mixing raw pairs and transactions where the stores cannot: without API V2,
 * each reads the other's data as its own.
 */
import { ClientError } from "../errors.js";
import type { ApiVersionName } from "../options/client.js";

export type KeyKind = "raw pairs" | "transactions";

const REMEDY = "To use both, start a new cluster with --api-version 2; rutile ctl export and import migrate the data.";

export class KeyKinds {
  readonly #apiVersion: ApiVersionName;
  #used: KeyKind | undefined;

  constructor(apiVersion: ApiVersionName) {
    this.#apiVersion = apiVersion;
    if (apiVersion === "V1TTL") this.#used = "raw pairs";
  }

  /** Throws ApiVersionNotMatched if the cluster, or this client, uses the other kind. */
  admit(kind: KeyKind): void {
    if (this.#apiVersion === "V2") return;
    this.#used ??= kind;
    if (this.#used === kind) return;
    const text = `the stores use API ${this.#apiVersion}: here it is ${this.#used}, not ${kind}`;
    throw new ClientError("KV:Storage:ApiVersionNotMatched", text, { remedy: REMEDY });
  }
}
