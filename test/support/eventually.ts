/**
 * Waits for a condition instead of sleeping. A wait has no limit of its own, because any limit is a
 * guess about the machine. It ends shortly before the runner would end the file, so that the
 * failure names what was awaited.
 */

const POLL_MS = 5;
/** What a try gets that begins at the deadline, as while a failed test cleans up. */
const LAST_TRY_MS = 2000;
/** The limit of one wait in a program that no runner watches: a bench or the soak. */
const UNWATCHED_LIMIT_MS = 300_000;

/** Returns the time since the start of this process at which a wait that begins here gives up. */
function deadlineMs(): number {
  const limit = process.env.RUTILE_TEST_LIMIT_MS;
  return limit === undefined ? performance.now() + UNWATCHED_LIMIT_MS : Number(limit);
}

const inVain = (what: string): Error => new Error(`waited in vain for: ${what}`);

/** Rejects at the deadline if `work` has not ended by then. Its timer keeps no process alive. */
async function until<T>(deadline: number, what: string, work: Promise<T>): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<never>((_, reject) => {
    const leftMs = Math.max(LAST_TRY_MS, deadline - performance.now());
    timer = setTimeout(() => reject(inVain(what)), leftMs).unref();
  });
  return Promise.race([work, late]).finally(() => clearTimeout(timer));
}

/** Resolves with the first value of `condition` that is neither false, null nor undefined. */
export async function eventually<T>(
  what: string,
  condition: () => T | Promise<T>,
): Promise<NonNullable<Exclude<T, false>>> {
  const deadline = deadlineMs();
  for (;;) {
    const tried = condition();
    const value = tried instanceof Promise ? await until(deadline, what, tried) : await tried;
    if (value !== false && value !== null && value !== undefined) {
      return value as NonNullable<Exclude<T, false>>;
    }
    if (performance.now() > deadline) throw inVain(what);
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
}
