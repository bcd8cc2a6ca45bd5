/** The first contact with PD: whether waiting is worth it, what was learnt meanwhile, and the error about it. */

import { monotonicMs, startAwakeTimer, type Timer } from "../../base/timers/index.js";
import type { PdReply } from "../../format/region/index.js";
import type { PdClient } from "../../pd_client/index.js";
import { addressOf } from "../../pd_client/index.js";
import { ClientError } from "../errors.js";
import { type Diagnosis, diagnose, type EndpointState } from "./diagnosis.js";

const CHECK = "Check the address, and that PD is running (rutile start, rutile up).";
const CHECK_STORES =
  "Check that a store is running; with the option apiVersion the client connects without asking one.";
const WAIT_FOR_LEADER =
  "PD may be electing a leader: try again, or raise connectTimeoutMs. See rutile ctl status for details.";
const WAIT_FOR_HOST = "PD may be overloaded or stopped: try again, or raise connectTimeoutMs. Also check the address.";

/** A host that is busy must not get new connections at each attempt. */
const BUSY_PAUSE_MS = 5000;

export class Contact {
  readonly #addresses: readonly string[];
  readonly #patienceMs: number | undefined;
  #found: readonly Diagnosis[] = [];
  #foundMs = Number.NEGATIVE_INFINITY;
  #looking: Promise<void> | undefined;
  /** Rejects when the patience is over and no host has answered. */
  #hopeless: Promise<never> | undefined;
  #timer: Pick<Timer, "stop"> | undefined;
  #hasPd = false;
  #hasAnswer = false;
  #waitsForStores = false;
  #isOver = false;

  /** `patienceMs`: how long to try while no host answers; undefined: as long as the caller does. */
  constructor(endpoints: readonly string[], patienceMs: number | undefined) {
    this.#addresses = endpoints.map((endpoint) => addressOf(endpoint) ?? endpoint);
    this.#patienceMs = patienceMs;
  }

  /** Asks for the cluster's id. Throws PdUnavailable if no endpoint can ever answer, or none has in time. */
  ask(pd: PdClient): Promise<PdReply<bigint>> {
    this.#hopeless ??= this.#watch(pd);
    return Promise.race([this.#ask(pd), this.#hopeless]);
  }

  /** Notes whether connecting waits for a store, or else for PD. */
  onWait(forStores: boolean): void {
    this.#waitsForStores = forStores;
  }

  /** Call it when connecting has ended. */
  close(): void {
    this.#isOver = true;
    this.#timer?.stop();
  }

  /** Returns the error for a time-out; `error` lists what was tried. */
  failure(timeoutMs: number, error: ClientError): ClientError {
    const within = ` within ${timeoutMs} ms`;
    const { attempts } = error;
    const leaderless = (text: string): ClientError =>
      new ClientError("RUTILE:Client:PdUnavailable", text, { attempts, remedy: WAIT_FOR_LEADER });
    if (!this.#hasPd) {
      const pds = this.#addresses.filter((_, i) => this.#found[i]?.state === "pd");
      if (pds.length === 0) return this.#unreached(within);
      return leaderless(`PD has answered at ${pds.join(", ")}, but no leader serves${within}`);
    }
    const some = this.#addresses.length > 1 ? "one or more of " : "";
    const answers = `PD answers at ${some}${this.#addresses.join(", ")}`;
    if (!this.#waitsForStores) return leaderless(`${answers}, but its leader does not serve${within}`);
    const text = `${answers}, but no store does${within}`;
    return new ClientError("RUTILE:Client:StoreUnavailable", text, {
      attempts,
      remedy: CHECK_STORES,
    });
  }

  async #ask(pd: PdClient): Promise<PdReply<bigint>> {
    const reply = await pd.clusterId();
    this.#hasPd = reply.ok;
    this.#hasAnswer ||= reply.ok;
    // Once a PD is found, its own answers say why it does not serve.
    if (reply.ok || reply.error.kind === "refused" || this.#isOver || this.#has("pd")) return reply;
    if (this.#has("busy") && monotonicMs() - this.#foundMs < BUSY_PAUSE_MS) return reply;
    await this.#look(pd);
    if (this.#found.every(({ state }) => state === "never")) throw this.#unreached("");
    return reply;
  }

  async #watch(pd: PdClient): Promise<never> {
    const patienceMs = this.#patienceMs;
    if (patienceMs !== undefined) {
      await new Promise<void>((resolve) => {
        this.#timer = startAwakeTimer(resolve, patienceMs);
      });
      // The first request may still be waiting, or the addresses are being looked at.
      if (!this.#hasAnswer && this.#found.length === 0) await this.#look(pd);
      if (!this.#hasAnswer) throw this.#unreached(` within ${patienceMs} ms`);
    }
    return new Promise(() => {});
  }

  #look(pd: PdClient): Promise<void> {
    this.#looking ??= Promise.all(this.#addresses.map((at) => diagnose(at, pd.tls))).then((found) => {
      this.#looking = undefined;
      this.#found = found;
      this.#foundMs = monotonicMs();
      this.#hasAnswer ||= this.#has("pd") || this.#has("busy");
    });
    return this.#looking;
  }

  #has(state: EndpointState): boolean {
    return this.#found.some((found) => found.state === state);
  }

  #unreached(within: string): ClientError {
    const reasons = this.#addresses.map((address, i) => {
      return `${address}: ${this.#found[i]?.reason ?? "no answer"}`;
    });
    const text = `cannot connect to PD${within}: ${reasons.join("; ")}`;
    const remedy = this.#has("busy") ? WAIT_FOR_HOST : CHECK;
    return new ClientError("RUTILE:Client:PdUnavailable", text, { remedy });
  }
}
