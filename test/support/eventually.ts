/**
 * Waits for a condition instead of sleeping. A wait has no limit of its own, because any limit is a
 * guess about the machine. It ends shortly before the runner would end the file, so that the
 * failure names what was awaited.
 */

const POLL_MS = 5;
/** The limit of one wait in a program that no runner watches: a bench or the soak. */
const UNWATCHED_LIMIT_MS = 300_000;

/** Returns the time since the start of this process at which a wait that begins here gives up. */
function deadlineMs(): number {
  const limit = process.env.RUTILE_TEST_LIMIT_MS;
  return limit === undefined ? performance.now() + UNWATCHED_LIMIT_MS : Number(limit);
}

/** Resolves with the first value of `condition` that is neither false, null nor undefined. */
export async function eventually<T>(
  what: string,
  condition: () => T | Promise<T>,
): Promise<NonNullable<Exclude<T, false>>> {
  const deadline = deadlineMs();
  for (;;) {
    const value = await condition();
    if (value !== false && value !== null && value !== undefined) {
      return value as NonNullable<Exclude<T, false>>;
    }
    if (performance.now() > deadline) throw new Error(`waited in vain for: ${what}`);
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
}
