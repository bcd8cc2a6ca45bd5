/**
 * Lets the system prefer the event loop to threads that work in the background. Only Linux keeps a priority
 * for each thread; elsewhere these functions do nothing. A thread cannot raise its priority again.
 */
import { readdirSync, readFileSync } from "node:fs";
import { constants, getPriority, setPriority } from "node:os";
import { rethrowAssertion } from "../../base/index.js";

/** Such a thread still gets a tenth of a core for which it competes, so its work ends. */
const NICER_BY = 10;
const THREADS = "/proc/self/task";

/** A sandbox may refuse, and a thread may have ended. The work then keeps its priority. */
function attempt(change: () => void): void {
  if (process.platform !== "linux") return;
  try {
    change();
  } catch (error) {
    rethrowAssertion(error);
  }
}

function lower(threadId: number): void {
  setPriority(threadId, Math.min(getPriority(process.pid) + NICER_BY, constants.priority.PRIORITY_LOW));
}

/** Lowers the priority of the calling thread. Idempotent. */
export function lowerOwnPriority(): void {
  attempt(() => lower(0));
}

/** Lowers the priority of this process's threads whose names begin with `prefix`. Idempotent. */
export function lowerPriorityOf(prefix: string): void {
  attempt(() => {
    for (const id of readdirSync(THREADS)) {
      attempt(() => {
        if (readFileSync(`${THREADS}/${id}/comm`, "utf8").startsWith(prefix)) lower(Number(id));
      });
    }
  });
}
