/**
 * Assertions. They stay on in production: a broken invariant stops the process before it can
 * spread to disk or to a client. Expected failures are returned as values, never asserted.
 */

/** A bug in this program; never the result of bad input. */
export class AssertionError extends Error {
  override readonly name = "AssertionError";
  readonly #brand = true;

  /** Handlers also ask of what users' functions throw, and the usual `instanceof` throws for a revoked proxy. */
  static override [Symbol.hasInstance](value: unknown): boolean {
    return typeof value === "object" && value !== null && #brand in value && value.#brand;
  }
}

/** Throws AssertionError unless `condition` holds. `message` states the invariant. */
export function assert(condition: boolean, message: string): asserts condition {
  if (!condition) throw new AssertionError(message);
}

/** Marks a branch that the types rule out. */
export function unreachable(value: never): never {
  throw new AssertionError(`unreachable: ${String(value)}`);
}

/**
 * Throws `error` if it is a failed assertion. A handler that ignores, retries or translates errors
 * calls it first. As `.catch(rethrowAssertion)` it ignores all other errors.
 */
export function rethrowAssertion(error: unknown): undefined {
  if (error instanceof AssertionError) throw error;
}

/** Returns a handler for `.catch` that turns every error but a failed assertion into `value`. */
export function fallbackTo<T>(value: T): (error: unknown) => T {
  return (error) => rethrowAssertion(error) ?? value;
}

/** The handler for a promise whose rejection has another handler, which reports it. */
export function reportedElsewhere(): undefined {}
