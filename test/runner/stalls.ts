/** Stalls as a fault for any test: stops all processes of a run now and then, as a busy host does. */
import { Prng } from "../../src/base/index.js";

/** A run goes on for up to this long between two stalls. */
const RUNNING_MAX_MS = 2000;
const prng = new Prng(1n);

/** Stalls the process group `pid` for up to `stallMaxMs` at a time. Returns what ends the stalls. */
export function injectStalls(pid: number, stallMaxMs: number): () => void {
  let timer: NodeJS.Timeout;
  const signal = (name: NodeJS.Signals, next: () => void, maxMs: number): void => {
    timer = setTimeout(next, prng.below(maxMs));
    try {
      process.kill(-pid, name);
    } catch {
      // The run has ended.
    }
  };
  const resume = (): void => signal("SIGCONT", stop, RUNNING_MAX_MS);
  const stop = (): void => signal("SIGSTOP", resume, stallMaxMs);
  resume();
  return () => clearTimeout(timer);
}
