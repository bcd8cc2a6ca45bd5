/**
 * Finds the oldest timestamp at which clients without a barrier are reading, by asking every store
 * (storage/txn/readers.ts). A reader counts until it has paused for `pauseMs`.
 *
 * Nothing of this is stored. Instead, any timestamp counts as being read while a reader could be hidden:
 * for one pause after a store has started or fallen silent, because what it knew is lost, and after this
 * term has begun, because readers may have waited for PD.
 */

import type { Clock } from "../../base/index.js";
import { methodInfo, rutilepb, toBigInt, toNumberSaturating } from "../../format/pb/index.js";
import type { ClientTls } from "../../rpc/tls/index.js";
import { type BasicCluster, isDisconnected, isRemoved, type StoreInfo } from "../core/index.js";
import { callStore } from "./grpc/store_call.js";

const OLDEST = methodInfo("rutilepb.Readers", "Oldest");
const CALL_TIMEOUT_MS = 5000;

export interface OldestRead {
  /** 0n if any timestamp may be in use. */
  readonly ts: bigint;
  /** For the log. */
  readonly reason: string;
}

interface GcReadersDeps {
  readonly clock: Clock;
  readonly tls?: { readonly client: ClientTls } | undefined;
  readonly callStore?: typeof callStore | undefined;
}

function decoded(answer: Uint8Array): rutilepb.OldestReadResponse | undefined {
  try {
    return rutilepb.OldestReadResponse.decode(answer);
  } catch {
    // Whatever answers at that address is no store.
    return undefined;
  }
}

export class GcReaders {
  private readonly startedMs: number;

  constructor(
    private readonly cluster: {
      readonly id: bigint;
      readonly basic: Pick<BasicCluster, "getStores">;
    },
    private readonly deps: GcReadersDeps,
  ) {
    this.startedMs = deps.clock.nowMs();
  }

  /** See PdGc.oldestRead. */
  async oldest(pauseMs: number, signal: AbortSignal): Promise<OldestRead | undefined> {
    if (this.deps.clock.nowMs() - this.startedMs < pauseMs) {
      return { ts: 0n, reason: "pd has just begun to lead" };
    }
    const stores = this.cluster.basic.getStores().filter(({ meta }) => !isRemoved(meta));
    let oldest: OldestRead | undefined;
    for (const read of await Promise.all(stores.map((store) => this.ask(store, pauseMs, signal)))) {
      if (read !== undefined && (oldest === undefined || read.ts < oldest.ts)) oldest = read;
    }
    return oldest;
  }

  private async ask(store: StoreInfo, pauseMs: number, signal: AbortSignal): Promise<OldestRead | undefined> {
    const { callStore: send = callStore, clock, tls } = this.deps;
    const { address, id } = store.meta;
    const request = rutilepb.OldestReadRequest.encode({ pauseMs }).finish();
    const options = { tls: tls?.client, timeoutMs: CALL_TIMEOUT_MS, signal };
    const outcome = await send(address, OLDEST.path, request, options);
    // A store of TiKV notes no reads, so waiting would bring none to light.
    if (outcome === "unimplemented") return undefined;
    const answer = typeof outcome === "string" ? undefined : decoded(outcome);
    if (
      answer === undefined ||
      toBigInt(answer.clusterId) !== this.cluster.id ||
      toNumberSaturating(answer.storeId) !== id
    ) {
      const isLongGone = isDisconnected(store, clock.monotonicMs() - pauseMs);
      return isLongGone ? undefined : { ts: 0n, reason: `store ${id} does not answer` };
    }
    if (toNumberSaturating(answer.watchedMs) < pauseMs) {
      return { ts: 0n, reason: `store ${id} has just started` };
    }
    const ts = toBigInt(answer.ts);
    return ts === 0n ? undefined : { ts, reason: `a client reads from store ${id}` };
  }
}
