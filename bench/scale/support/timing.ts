/** Repeats `call` in so many loops for `ms`, at least once in each. Returns the milliseconds of each call. */
export async function timesOf(length: number, ms: number, call: () => unknown): Promise<number[]> {
  const [times, endMs] = [[] as number[], performance.now() + ms];
  const loop = async (): Promise<void> => {
    do {
      const atMs = performance.now();
      await call();
      times.push(performance.now() - atMs);
    } while (performance.now() < endMs);
  };
  await Promise.all(Array.from({ length }, loop));
  return times;
}
