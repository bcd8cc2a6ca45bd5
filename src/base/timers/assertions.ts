/** Keeps failed assertions visible where a plain `rethrowAssertion` cannot. */
import { AssertionError, rethrowAssertion } from "../index.js";

/**
 * Makes `error` an uncaught error if it is a failed assertion, which stops the server. For handlers
 * whose callers hold latches or owe answers, and would leave them behind after a throw.
 */
export function raiseAssertion(error: unknown): void {
  if (error instanceof AssertionError) void Promise.reject(error);
}

/** As `Promise.any`, but a failed assertion rejects it at once, and by itself. */
export function firstFulfilled<T>(promises: readonly Promise<T>[]): Promise<T> {
  return new Promise((resolve, reject) => {
    for (const promise of promises) promise.catch(rethrowAssertion).catch(reject);
    // Assertions: the line above has rejected by the time that all have failed.
    Promise.any(promises).then(resolve, reject);
  });
}
