/** What a transactional request costs, filled while it runs. Hot path. */
import { Statistics } from "../../mvcc/index.js";
import type { ExecDetails } from "./types.js";

/**
 * A class, because V8 would go on making a literal with integer fields, and then convert each
 * object when its first fraction is stored.
 */
class Details implements ExecDetails {
  readonly statistics = new Statistics();
  waitMs = 0;
  processMs = 0;
  latchWaitMs = 0;
  writeMs = 0;
  lockWaitMs = 0;
}

/** Returns details at zero. */
export function newExecDetails(): ExecDetails {
  return new Details();
}
