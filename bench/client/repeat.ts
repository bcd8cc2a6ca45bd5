/** A closed loop of clients in this process. */

/** Calls `operation` with 0, 1, 2, … from `workers` loops; returns how many calls were done. */
export async function repeat(
  operation: (index: number) => Promise<unknown>,
  workers: number,
  ms: number,
): Promise<number> {
  const endMs = performance.now() + ms;
  let count = 0;
  const work = async (): Promise<void> => {
    do await operation(count++);
    while (performance.now() < endMs);
  };
  await Promise.all(Array.from({ length: workers }, work));
  return count;
}
