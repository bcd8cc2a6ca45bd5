/** The first contact with PD: what was learnt while it did not answer, and the error about it. */

import type { PdClient } from "../../pd_client/index.js";
import { addressOf } from "../../pd_client/index.js";
import type { PdReply } from "../../region/index.js";
import { ClientError } from "../errors.js";
import { type Diagnosis, diagnose } from "./diagnosis.js";

const CHECK = "Check the address, and that PD runs (rutile start, rutile up).";
const CHECK_STORES =
  "Check that a store runs; with the option apiVersion the client connects without asking one.";
const WAIT_FOR_LEADER =
  "PD may be electing a leader: try again, or raise connectTimeoutMs. rutile ctl status tells more.";

export class Contact {
  readonly #addresses: readonly string[];
  #found: readonly Diagnosis[] = [];
  #hasPd = false;
  #waitsForStores = false;

  constructor(endpoints: readonly string[]) {
    this.#addresses = endpoints.map((endpoint) => addressOf(endpoint) ?? endpoint);
  }

  /** Asks for the cluster's id. Throws PdUnavailable if no endpoint can ever answer. */
  async ask(pd: PdClient): Promise<PdReply<bigint>> {
    const reply = await pd.clusterId();
    this.#hasPd = reply.ok;
    if (reply.ok) return reply;
    this.#found = await Promise.all(this.#addresses.map((address) => diagnose(address, pd.tls)));
    if (this.#found.every(({ isFinal }) => isFinal)) throw this.#unreached("");
    return reply;
  }

  /** Notes whether connecting waits for a store, or else for PD. */
  onWait(forStores: boolean): void {
    this.#waitsForStores = forStores;
  }

  /** Returns the error for a time-out; `error` lists what was tried. */
  failure(timeoutMs: number, error: ClientError): ClientError {
    const within = ` within ${timeoutMs} ms`;
    if (!this.#hasPd) return this.#unreached(within);
    const answers = `PD answers at ${this.#addresses.join(", ")}`;
    const { attempts } = error;
    if (!this.#waitsForStores) {
      const text = `${answers}, but its leader does not serve${within}`;
      return new ClientError("RUTILE:Client:PdUnavailable", text, {
        attempts,
        remedy: WAIT_FOR_LEADER,
      });
    }
    const text = `${answers}, but no store does${within}`;
    return new ClientError("RUTILE:Client:StoreUnavailable", text, {
      attempts,
      remedy: CHECK_STORES,
    });
  }

  #unreached(within: string): ClientError {
    const reasons = this.#addresses.map((address, i) => {
      return `${address}: ${this.#found[i]?.reason ?? "no answer"}`;
    });
    const text = `cannot connect to PD${within}: ${reasons.join("; ")}`;
    return new ClientError("RUTILE:Client:PdUnavailable", text, { remedy: CHECK });
  }
}
