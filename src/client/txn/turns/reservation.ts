/**
 * The keys that one transaction has reserved at their leaders (store/storage/lock/reservations.ts). Stores are asked in
 * the order of their ids, so two transactions never wait for each other. Where a store has no reservations, as TiKV and
 * older versions, the transactions of this client queue among themselves.
 */

import { concatBytes, equalBytes, RESERVATION_MS } from "../../../base/index.js";
import {
  DIRECT,
  grantOf,
  PREFETCHED_KEYS_MAX,
  packRenew,
  packReserve,
  type ReserveRequest,
  readAnswerOf,
} from "../../../rpc/link/index.js";
import { mapKey } from "../../arguments.js";
import type { Backoffer } from "../../region/backoff.js";
import type { DirectRoute } from "../../region/request.js";
import type { TxnClientContext } from "../context.js";
import { type StorePart, shareOf, storeParts } from "../direct/routes.js";
import { KeyLatches, type LatchEntry } from "../order/latches.js";
import type { KnownValues } from "../snapshot_reader.js";
import { HotKeys } from "./hot_keys.js";

/** A commit waits for a reservation only while it has more time left. */
export const COMMIT_TIME_MS = 10_000;
/** A store waits in the queue, and then for the locks of the last holder. */
const STORE_WAIT_MS = 1.5 * RESERVATION_MS;
const RENEWAL_MS = RESERVATION_MS / 4;
/** So many transactions of a client wait for one key in its store. The others wait here, at no cost. */
const LANES = 128;

/** What the transactions of a client share. */
export class ClientQueues {
  readonly hot = new HotKeys();
  readonly local: KeyLatches;
  readonly #lanes: KeyLatches;
  #lastLane = 0;

  constructor(pendingMax: number) {
    this.local = new KeyLatches(pendingMax);
    this.#lanes = new KeyLatches(pendingMax);
  }

  enterLane(key: Uint8Array): LatchEntry {
    this.#lastLane = (this.#lastLane + 1) % LANES;
    return this.#lanes.enter([concatBytes(key, Uint8Array.of(this.#lastLane))]);
  }
}

/** How a run begins. */
export interface Granted {
  readonly ts: bigint;
  /** The reserved keys that are known to be written since the first run began. */
  readonly changed: readonly Uint8Array[];
  /** What the last store has read at `ts`. */
  readonly known: KnownValues | undefined;
}

export interface Wanted {
  readonly keys: readonly Uint8Array[];
  /** Further keys that the run is likely to read. */
  readonly reads: readonly Uint8Array[];
  /** Whether the wait is part of a commit: it ends after RESERVATION_MS, or in a single store at COMMIT_TIME_MS. */
  readonly isInCommit: boolean;
  /** Whether all stores must hold others back before the snapshot is taken. With several, that costs two more trips. */
  readonly isStrict?: boolean;
}

interface Held {
  readonly route: DirectRoute;
  readonly key: Uint8Array;
}

export class Reservation {
  readonly #id: bigint;
  readonly #context: TxnClientContext;
  readonly #queues: ClientQueues;
  readonly #isOverdue: () => boolean;
  /** By store id. */
  readonly #held = new Map<number, Held>();
  #local: { readonly names: ReadonlySet<string>; readonly leave: () => void } | undefined;
  #cancelRenewal: (() => void) | undefined;

  /** It is renewed until `isOverdue`. */
  constructor(
    id: bigint,
    context: TxnClientContext,
    queues: ClientQueues,
    isOverdue: () => boolean,
  ) {
    this.#id = id;
    this.#context = context;
    this.#queues = queues;
    this.#isOverdue = isOverdue;
  }

  /** Waits for keys, in place of those that it holds. Returns undefined unless stores have granted them. */
  async take(wanted: Wanted, op: Backoffer): Promise<Granted | undefined> {
    const parts = storeParts(this.#context, wanted.keys)?.sort(
      (a, b) => a.route.storeId - b.route.storeId,
    );
    const granted = parts && (await this.#takeInStores(parts, wanted, op));
    if (typeof granted === "object") return granted;
    this.#releaseInStores();
    if (granted === undefined) await this.#takeHere(wanted, op);
    return undefined;
  }

  /** Notes that a store has ended it. */
  forget(storeId: number): void {
    this.#held.delete(storeId);
  }

  release(): void {
    this.#cancelRenewal?.();
    this.#cancelRenewal = undefined;
    this.#releaseHere();
    this.#releaseInStores();
  }

  async #takeInStores(
    parts: readonly StorePart[],
    wanted: Wanted,
    op: Backoffer,
  ): Promise<Granted | "waiting" | undefined> {
    this.#releaseHere();
    // The first store exchanges the keys in one step, so the transaction keeps its turn there.
    this.#releaseInStores(parts[0]?.route.storeId);
    const lane =
      this.#held.size === 0 ? this.#queues.enterLane(wanted.keys[0] as Uint8Array) : undefined;
    try {
      if (lane?.ready !== undefined && wanted.isInCommit) return "waiting";
      if (lane?.ready !== undefined) await op.join(lane.ready);
      const changed: Uint8Array[] = [];
      const last = wanted.isStrict && parts.length > 1 ? undefined : parts.at(-1);
      for (const part of parts) {
        const [{ route }, keys, isLast] = [part, shareOf(part, wanted.keys), part === last];
        const reads = isLast ? this.#readsAt(route, wanted) : [];
        const grant = await this.#ask(
          route,
          { context: route.context, id: this.#id, isLast, keys, reads },
          wanted.isInCommit,
          op,
        );
        if (typeof grant !== "object") return grant;
        changed.push(...keys.filter((_, i) => grant.changed[i] === 1));
        if (!isLast) continue;
        for (const held of this.#held.values())
          if (held.route !== route) void this.#tell(held, grant.ts, false);
        return { ts: grant.ts, changed, known: knownValues([...keys, ...reads], grant.read) };
      }
      await Promise.all([...this.#held.values()].map((held) => this.#tell(held, this.#id, false)));
      const ts = await this.#context.timestamp(op);
      for (const held of this.#held.values()) void this.#tell(held, ts, false);
      return { ts, changed, known: undefined };
    } finally {
      lane?.leave();
    }
  }

  #readsAt({ storeId }: DirectRoute, { keys, reads }: Wanted): readonly Uint8Array[] {
    if (keys.length + reads.length > PREFETCHED_KEYS_MAX) return [];
    const others = reads.filter((read) => !keys.some((key) => equalBytes(key, read)));
    const part = storeParts(this.#context, others)?.find(({ route }) => route.storeId === storeId);
    return part === undefined ? [] : shareOf(part, others);
  }

  async #ask(
    route: DirectRoute,
    request: ReserveRequest,
    isInCommit: boolean,
    op: Backoffer,
  ): Promise<ReturnType<typeof grantOf>> {
    const key = request.keys[0] as Uint8Array;
    // Also if no answer comes: the store may grant it all the same.
    this.#held.set(route.storeId, { route, key });
    for (;;) {
      const reply = await this.#context.parts.sender.sendDirect(
        route,
        DIRECT.reserve,
        packReserve(request),
        key,
        op,
        STORE_WAIT_MS,
      );
      const grant = reply.ok ? grantOf(reply.value) : undefined;
      if (typeof grant === "object") this.#keep();
      // A long wait at one of several stores would keep the keys of the others from everybody.
      const isOnlyStore = request.isLast && this.#held.size === 1;
      const mayWaitOn = !isInCommit || (isOnlyStore && op.leftMs() >= COMMIT_TIME_MS);
      if (grant !== "waiting" || !mayWaitOn) return grant;
    }
  }

  async #takeHere({ isInCommit, keys }: Wanted, op: Backoffer): Promise<void> {
    const names = keys.map(mapKey);
    if (names.every((name) => this.#local?.names.has(name))) return;
    this.#releaseHere();
    const { leave, ready } = this.#queues.local.enter(keys);
    this.#local = { names: new Set(names), leave };
    try {
      if (ready !== undefined)
        await (isInCommit
          ? this.#context.newOp({
              timeoutMs: RESERVATION_MS,
              ...(op.signal && { signal: op.signal }),
            })
          : op
        ).join(ready);
      this.#keep();
    } catch {
      this.#releaseHere();
      op.check();
    }
  }

  #keep(): void {
    const renew = (): void => {
      this.#cancelRenewal = undefined;
      if (this.#isOverdue()) {
        this.release();
        return;
      }
      for (const held of this.#held.values()) void this.#tell(held, undefined, false);
      this.#keep();
    };
    this.#cancelRenewal ??= this.#context.parts.time.after(RENEWAL_MS, renew);
  }

  #releaseHere(): void {
    this.#local?.leave();
    this.#local = undefined;
  }

  #releaseInStores(exceptStoreId?: number): void {
    for (const [storeId, held] of this.#held) {
      if (storeId === exceptStoreId) continue;
      this.#held.delete(storeId);
      void this.#tell(held, undefined, true);
    }
  }

  /** It never rejects. If the call is lost, the reservation ends by itself. */
  #tell(
    { key, route }: Held,
    runTs: bigint | undefined,
    ends: boolean,
  ): Promise<unknown> | undefined {
    const patience = {
      timeoutMs: RESERVATION_MS,
      mostMs: RESERVATION_MS,
      signal: undefined,
      hasMoved: undefined,
    };
    return this.#context.parts.rpc.direct?.call(
      DIRECT.renew,
      packRenew({ id: this.#id, key, runTs, ends }),
      patience,
      route.address,
    );
  }
}

function knownValues(keys: readonly Uint8Array[], read: Uint8Array): KnownValues | undefined {
  const answer = readAnswerOf(read, keys.length);
  return (
    answer &&
    new Map(
      keys.map((key, i) => [
        mapKey(key),
        { value: answer.values[i], expiresTs: answer.expiries[i] ?? 0n },
      ]),
    )
  );
}
