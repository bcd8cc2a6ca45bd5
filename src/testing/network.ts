/**
 * The network between parties: a directed link from each party to each other party. A link holds
 * its current faults. The proxies read them for every chunk of bytes and are notified of changes.
 */

/** A store, identified by its index; PD; or all clients. */
export type Party = number | "pd" | "clients";

export interface LinkFaults {
  /** No bytes arrive until the link is healed; then they arrive in order, as with TCP. */
  cut: boolean;
  /** New connections are reset. */
  refuse: boolean;
  /** Additional delay of each byte, ms; the order stays. */
  delayMs: number;
  /** Share of Raft messages that are lost, from 0 to 1. */
  drop: number;
}

const NO_FAULTS: Readonly<LinkFaults> = { cut: false, refuse: false, delayMs: 0, drop: 0 };

/** One direction between two parties. */
export class NetworkLink {
  readonly faults: LinkFaults = { ...NO_FAULTS };
  readonly #listeners = new Set<() => void>();

  /** Changes some faults and notifies the listeners. */
  set(faults: Partial<LinkFaults>): void {
    Object.assign(this.faults, faults);
    for (const listener of this.#listeners) listener();
  }

  /** Calls `listener` after each change until the returned function is called. */
  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }
}

export class Network {
  readonly #links = new Map<string, NetworkLink>();

  /** Returns the link; creates it without faults if it is new. */
  link(from: Party, to: Party): NetworkLink {
    const key = `${from}>${to}`;
    const known = this.#links.get(key);
    if (known !== undefined) return known;
    const link = new NetworkLink();
    this.#links.set(key, link);
    return link;
  }

  /** Removes all faults. */
  heal(): void {
    for (const link of this.#links.values()) link.set(NO_FAULTS);
  }
}
