/** Bugs of the client's locks. */
import type { Bug } from "./bug.js";

export const LOCK_BUGS: readonly Bug[] = [
  {
    name: "lock_taken_too_soon",
    what: "a waiter takes a lock after a fifth of its holder's time",
    file: "src/client/locks/observed_leases.ts",
    edits: [{ find: "ttlSeconds * 1000", replace: "ttlSeconds * 200" }],
    workload: "locks",
  },
  {
    name: "lock_trusts_pd_time",
    what: "a lease expires by PD's time, without a margin for its leaps",
    file: "src/client/locks/claim.ts",
    edits: [{ find: "ttlSeconds + LEAP_MAX_SECONDS", replace: "ttlSeconds" }],
    workload: "locks",
  },
  {
    name: "lock_counts_from_answer",
    what: "a holder counts its time from the answer to a renewal",
    file: "src/client/locks/holder.ts",
    edits: [
      {
        find: "sentMs + trustMs(ttlSeconds)",
        replace: "this.#claim.time.nowMs() + trustMs(ttlSeconds)",
      },
    ],
    workload: "locks",
  },
  {
    name: "lock_guard_trusts_clock",
    what: "a guarded commit asks only the holder's clock",
    file: "src/client/txn/isolation/serial_check.ts",
    edits: [{ find: "this.#guard?.confirm(", replace: "void (" }],
    workload: "locks",
  },
  {
    name: "lock_release_of_another",
    what: "a release deletes the lease without a look at its owner",
    file: "src/client/locks/claim.ts",
    edits: [{ find: "!this.#owns(await readLease(txn, keys.lease))", replace: "false" }],
    workload: "locks",
  },
  {
    name: "lock_line_ignored",
    what: "a waiter passes those ahead of it",
    file: "src/client/locks/claim.ts",
    edits: [{ find: "ahead === undefined", replace: "true" }],
    workload: "locks",
  },
  {
    name: "lock_place_outlives_its_waiter",
    what: "a dead waiter keeps its place for its whole ttlSeconds",
    file: "src/client/locks/times.ts",
    edits: [{ find: "PLACE_MAX_SECONDS = 30", replace: "PLACE_MAX_SECONDS = 86400" }],
    workload: "locks",
  },
  {
    name: "lock_ticket_at_its_turn",
    what: "a call that waits behind one of its client takes its ticket only when that one has left",
    file: "src/client/locks/claim.ts",
    edits: [{ find: "this.#ticket ||= await this.#transactions.timestamp({ signal });", replace: "" }],
    workload: "locks",
  },
  {
    name: "lock_next_call_not_placed",
    what: "a client is out of the line between two of its calls",
    file: "src/client/locks/claim.ts",
    edits: [{ find: "await next.#putPlace(txn);", replace: ";" }],
    workload: "locks",
  },
  {
    name: "lock_outlives_its_process",
    what: "a waiter awaits the lease of a process that it knows to have ended",
    file: "src/client/locks/claim.ts",
    edits: [{ find: " || isGone(this.#presence, lease?.process)", replace: "" }],
    workload: "locks",
  },
  {
    name: "lock_leaves_without_fence",
    what: "a call that gives up lets its late request take the lock",
    file: "src/client/locks/claim.ts",
    edits: [{ find: "await txn.lockKeys([keys.lease]);", replace: "" }],
    workload: "locks",
  },
];
