/** A value that a key must have at the commit, such as the record of the lock that the option `lock` names. */
import { invalidValueText } from "../../../base/index.js";
import { invalidArgument } from "../../errors.js";
import type { Lock } from "../../options/lock.js";
import { isGiven } from "../../options/rules.js";
import type { BeginOptions } from "../../options/txn.js";

/** A guard only reads its key, so transactions that share a guard do not conflict on it. */
export interface Guard {
  /** In request form. */
  readonly key: Uint8Array;
  readonly value: Uint8Array;
  /** Throws if the client already knows that the key has another value. */
  check(): void;
  /** Like check(), and also throws unless `found`, the key's value at commit_ts, is `value`. */
  confirm(found: Uint8Array | undefined): void;
}

/**
 * Separates the option `lock` from the others. It is not among the options that all calls share, so that
 * a call which cannot obey it refuses it. Throws InvalidArgument.
 */
export function splitGuard<O extends BeginOptions>(
  given: O,
  guards: WeakMap<Lock, Guard>,
): { readonly options: Omit<O, "lock">; readonly guard?: Guard | undefined } {
  if (typeof given !== "object" || given === null || !("lock" in given)) return { options: given };
  const { lock, ...options } = given;
  if (!isGiven(lock)) return { options };
  const guard = guards.get(lock);
  if (guard !== undefined) return { options, guard };
  throw invalidArgument(invalidValueText("lock", lock, "a lock returned by await lock() on this client"));
}
