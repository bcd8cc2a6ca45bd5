/** The locks of a store, for `rutile ctl` and the dashboard. */
import { EMPTY_BYTES, equalBytes } from "../../base/index.js";
import { decodeArrayKey, keysOfLock, keysOfLocks, tsPhysical } from "../../format/codec/index.js";
import { nameIn } from "../records/presence.js";
import { lockNameOf, parsed } from "../records/recognize.js";
import type { Transaction } from "../txn/transaction.js";
import { LockLayout, leaseIn, processIn, timestampIn } from "./layout.js";

/** A holder, or the first waiting call of a client. Times are PD's. */
export interface LockUser {
  readonly name: Uint8Array;
  readonly role: "holder" | "waiter";
  /** `PID@HOST`; undefined for a client of an older version. */
  readonly process: string | undefined;
  /** When it acquired the lock, or entered the line. */
  readonly sinceMs: number | undefined;
  /** This field and the next two are set only for a holder. */
  readonly token?: string | undefined;
  readonly renewedMs?: number | undefined;
  readonly ttlSeconds?: number | undefined;
}

function msOf(value: unknown): number | undefined {
  const ts = timestampIn(value);
  return ts === undefined ? undefined : Number(tsPhysical(ts));
}

async function tokenOf(txn: Transaction, name: Uint8Array): Promise<string | undefined> {
  const token = parsed((await txn.get(new LockLayout(name).token)) ?? EMPTY_BYTES);
  return typeof token === "string" ? token : undefined;
}

/** Yields the holder and then the waiters in order, for the lock `only` or for every lock. */
export async function* lockUsers(txn: Transaction, only?: Uint8Array): AsyncGenerator<LockUser> {
  const range = only ? keysOfLock(only) : keysOfLocks({ start: EMPTY_BYTES, end: EMPTY_BYTES });
  for await (const pair of txn.scan(range)) {
    const [name, value] = [lockNameOf(pair.key), parsed(pair.value)];
    if (name === undefined) continue;
    const [section, ticket] = decodeArrayKey(pair.key)?.slice(-2) ?? [];
    const process = nameIn(processIn(value));
    if (section === "line") yield { name, role: "waiter", process, sinceMs: msOf(ticket) };
    if (!equalBytes(pair.key, new LockLayout(name).lease)) continue;
    const [token, lease] = [await tokenOf(txn, name), leaseIn(value)];
    const times = { sinceMs: msOf(token), renewedMs: msOf(lease?.renewed) };
    yield { name, role: "holder", process, token, ...times, ttlSeconds: lease?.ttlSeconds };
  }
}

/** Takes a lock from its holder, who learns of it at its next renewal. Its guarded transactions fail at once. */
export function freeLock(txn: Transaction, name: Uint8Array): Promise<void> {
  const { lease, token } = new LockLayout(name);
  return txn.batchDelete([lease, token]);
}
