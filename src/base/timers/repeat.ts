/** Repeats work at a steady pace on real timers. Code that a simulator runs uses its own timers instead. */
import { err, ok, type Result, rethrowAssertion } from "../index.js";
import { monotonicMs } from "./real.js";
import { sleep } from "./timer.js";

export interface Pace {
  /** Between two tries. */
  readonly pauseMs: number;
  /** A try that ends after this time, or has this number, is the last. Default: no limit. */
  readonly limitMs?: number;
  readonly triesMax?: number;
}

/** Returns the first result that `isFinal` accepts, or that of the last try. */
export async function poll<T>(
  { limitMs = Infinity, pauseMs, triesMax = Infinity }: Pace,
  attempt: () => Promise<T>,
  isFinal: (result: T) => boolean,
): Promise<T> {
  const endMs = monotonicMs() + limitMs;
  for (let tries = 1; ; tries++) {
    const result = await attempt();
    if (isFinal(result) || tries >= triesMax || monotonicMs() > endMs) return result;
    await sleep(pauseMs);
  }
}

/** Repeats `attempt` while it rejects with what `mayPass`. Rejects as the last try does. */
export async function retry<T>(
  pace: Pace,
  attempt: () => Promise<T>,
  mayPass: (error: unknown) => boolean,
): Promise<T> {
  const settled = (): Promise<Result<T, unknown>> =>
    attempt().then(ok, (error: unknown) => {
      rethrowAssertion(error);
      return err(error);
    });
  const last = await poll(pace, settled, (it) => it.ok || !mayPass(it.error));
  if (last.ok) return last.value;
  throw last.error;
}
