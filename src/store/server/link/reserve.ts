/**
 * Serves the calls with which transactions of 0.5.0 take turns after a conflict. Without a queue, those of several
 * processes would use up their retries on a hot key. It is advice among those who ask: it orders them by the first key
 * that each names, and holds no write back. Later clients take locks instead (locks.ts).
 */

import { EMPTY_BYTES, equalBytes, latin1, lowerBound } from "../../../base/index.js";
import { startTimer } from "../../../base/timers/index.js";
import {
  DECLINED,
  type LinkAnswer,
  NO_GRANT,
  PREFETCHED_KEYS_MAX,
  packGrant,
  type RenewRequest,
  type ReserveRequest,
  type TimestampSource,
} from "../../../rpc/link/index.js";
import type { TxnContext, TxnStorage } from "../../storage/index.js";
import { answered } from "../rpc.js";
import { encodedKeys } from "../txn/requests.js";
import { type Admit, BATCH_GET, PREFETCHED_BYTES_MAX, readPairs, valuesOf } from "./reads.js";

/** Those clients ask again, or renew, within this time. */
const PLACE_MS = 1000;
/** Further calls are declined, and their clients retry without a place. */
const PLACES_MAX = 8192;
/** Keys that begin with so many equal bytes share a queue. */
const NAME_BYTES = 512;

const nameOf = (key: Uint8Array): string => latin1(key.subarray(0, NAME_BYTES));

interface Place {
  readonly id: bigint;
  readonly name: string;
  /** The start_ts of the run that has the turn. */
  runTs: bigint;
  readonly answer: (isFirst: boolean) => void;
  cancelTimer: () => void;
}

export class ReserveQueues {
  /** By key. The first has the turn, and the others are in the order of their ids. */
  private readonly queues = new Map<string, Place[]>();
  /** By `id`, and by `runTs`. */
  private readonly byTs = new Map<bigint, Place>();

  constructor(
    private readonly txn: TxnStorage,
    private readonly timestamps: TimestampSource,
  ) {}

  /** Waits for the turn of a transaction, and answers with all that its next run needs to begin. */
  async reserve(ctx: TxnContext, request: ReserveRequest, admit: Admit): Promise<LinkAnswer> {
    const { id, keys, reads } = request;
    const [key] = keys;
    if (key === undefined || this.byTs.size >= PLACES_MAX) return DECLINED;
    if (!(await this.enter(id, nameOf(key)))) return NO_GRANT;
    const ts = await this.timestamps(1);
    if (typeof ts !== "bigint") return DECLINED;
    this.renew({ id, key, runTs: ts, ends: false });
    if (keys.length + reads.length > PREFETCHED_KEYS_MAX)
      return packGrant({ ts, changed: EMPTY_BYTES, read: DECLINED });
    const all = encodedKeys([...keys, ...reads]);
    return admit(BATCH_GET, () =>
      answered(readPairs(this.txn, ctx, all, ts, PREFETCHED_BYTES_MAX), (pairs) => {
        const newer = pairs?.filter((pair) => "commitTs" in pair && pair.commitTs > id) ?? [];
        const changed = Uint8Array.from(all.slice(0, keys.length), (wanted) =>
          Number(newer.some((pair) => equalBytes(pair.key, wanted))),
        );
        return packGrant({ ts, changed, read: valuesOf(all, pairs, PREFETCHED_BYTES_MAX) });
      }),
    );
  }

  renew({ ends, id, key, runTs }: RenewRequest): LinkAnswer {
    const place = this.byTs.get(id);
    if (place?.name !== nameOf(key)) return NO_GRANT;
    if (ends) {
      this.leave(place);
      return NO_GRANT;
    }
    this.extend(place);
    if (runTs !== undefined && !this.byTs.has(runTs)) {
      if (place.runTs !== place.id) this.byTs.delete(place.runTs);
      place.runTs = runTs;
      this.byTs.set(runTs, place);
    }
    return NO_GRANT;
  }

  /** A client does not end its turn if one call has committed its transaction. Hot path. */
  onCommitted(startTs: bigint): void {
    const place = this.byTs.size > 0 ? this.byTs.get(startTs) : undefined;
    if (place !== undefined) this.leave(place);
  }

  /** Resolves within PLACE_MS, with whether the transaction has the turn. */
  private async enter(id: bigint, name: string): Promise<boolean> {
    const earlier = this.byTs.get(id);
    if (earlier !== undefined && this.queues.get(name)?.[0] === earlier) return true;
    if (earlier !== undefined) this.leave(earlier);
    return new Promise((answer) => {
      const place: Place = { id, name, runTs: id, answer, cancelTimer: () => {} };
      const queue = this.queues.get(name) ?? [];
      this.queues.set(name, queue);
      this.byTs.set(id, place);
      const older = lowerBound(queue, (other) => other === queue[0] || other.id <= id);
      queue.splice(older, 0, place);
      this.extend(place);
      if (older === 0) answer(true);
    });
  }

  private extend(place: Place): void {
    place.cancelTimer();
    const timer = startTimer(() => this.leave(place), PLACE_MS);
    timer.unref();
    place.cancelTimer = () => timer.stop();
  }

  private leave(place: Place): void {
    place.cancelTimer();
    place.answer(false);
    this.byTs.delete(place.id);
    this.byTs.delete(place.runTs);
    const queue = this.queues.get(place.name) ?? [];
    const at = queue.indexOf(place);
    queue.splice(at, 1);
    const [next] = queue;
    if (next === undefined) this.queues.delete(place.name);
    else if (at === 0) {
      this.extend(next);
      next.answer(true);
    }
  }
}
