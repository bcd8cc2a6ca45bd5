/** Checks the arguments of lock(). */
import { numberFrom, optionsProblem } from "../../base/index.js";
import { toKeyBytes } from "../arguments.js";
import { invalidArgument } from "../errors.js";
import type { KeyMode } from "../key_mode.js";
import { CALL_KINDS } from "../option_kinds.js";
import type { AcquireOptions } from "../options/lock.js";
import type { KeyLike } from "../types.js";
import { LockLayout } from "./layout.js";
import { TTL_MAX_SECONDS } from "./times.js";

/** The encoding can double a name, and the keys must still fit. */
const NAME_BYTES_MAX = 1024;

/** Throws InvalidArgument. */
export function toLockLayout(mode: KeyMode, name: KeyLike): LockLayout {
  const bytes = toKeyBytes(mode, "the lock's name", name);
  if (bytes.length > 0 && bytes.length <= NAME_BYTES_MAX) return new LockLayout(bytes);
  throw invalidArgument(`the lock's name has ${bytes.length} bytes, expected 1 to ${NAME_BYTES_MAX}`);
}

/** Throws InvalidArgument. */
export function checkAcquireOptions(options: AcquireOptions): void {
  const problem = optionsProblem("options", options, {
    ttlSeconds: numberFrom(1, TTL_MAX_SECONDS),
    timeoutMs: numberFrom(0),
    signal: CALL_KINDS.signal,
  });
  if (problem !== undefined) throw invalidArgument(problem);
}
