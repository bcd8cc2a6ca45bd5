/** The changes of a range in the form that a log keeps, for continuous backups. Not a part of the published client. */
import { toWireRange } from "./arguments.js";
import { connectParts } from "./connect.js";
import { keyModeOf } from "./key_mode.js";
import { clientOptions } from "./options/kinds.js";
import { TXN_CLIENT_DEFAULTS, type TxnClientOptions } from "./options/txn.js";
import { WatchBarrier } from "./region/watch_barrier.js";
import { Transactions } from "./txn/transactions.js";
import type { TxnClientConfig } from "./txn/txn_client.js";
import type { KeyRange } from "./types.js";
import type { OpenWatch } from "./watch/open_watch.js";
import type { FeedChange, PackRun } from "./watch/types.js";
import { Watches } from "./watch/watches.js";

export type LogWatch = Pick<OpenWatch, "hurry" | "liveRun" | "onQueued" | "ready" | "resolvedTs" | "take">;

export interface LoggedChange extends Pick<FeedChange, "expiresTs" | "value"> {
  /** The user's key. */
  readonly key: Uint8Array;
  readonly ts: bigint;
}

export interface LogFeed {
  /** The value of each change that is taken from this watch is the result of `pack` for one run of changes. */
  watch(range: KeyRange<Uint8Array>, since: bigint, bufferBytes: number): LogWatch;
  close(): Promise<void>;
}

/** Connects as TxnClient.connect does. Raw keys need API V2. */
export async function connectLogFeed(
  config: TxnClientConfig,
  isRaw: boolean,
  pack: (changes: readonly LoggedChange[]) => Uint8Array,
): Promise<LogFeed> {
  const options: TxnClientOptions = clientOptions(TXN_CLIENT_DEFAULTS, config);
  const parts = await connectParts(options, "txn");
  const mode = isRaw ? keyModeOf("V2", "raw", parts.mode.keyspaceId) : parts.mode;
  const transactions = new Transactions(parts, options);
  const raw = { parts: { ...parts, mode }, gate: new WatchBarrier(), admit: (): void => {} };
  const watches = new Watches(transactions, isRaw ? raw : undefined);
  const packForLog: PackRun = (run) =>
    pack(
      run.map(({ commitTs, expiresTs, key, value }) => ({
        key: mode.isPlain === true ? key : mode.fromWire(key),
        value,
        expiresTs,
        ts: commitTs,
      })),
    );
  const manner = { packForLog, initial: false, signal: undefined, timeoutMs: undefined };
  return {
    watch: (range, since, bufferBytes) =>
      watches.begin({ range: toWireRange(mode, range), since, bufferBytes, ...manner }),
    async close() {
      watches.close();
      await transactions.close();
      parts.rpc.close();
      parts.pd.close();
    },
  };
}
