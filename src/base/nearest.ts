/**
 * "Did you mean …?": the known name that is closest to a mistyped one.
 */

/** Returns the edit distance (insert, delete, replace, swap of neighbours). O(a·b). */
export function editDistance(a: string, b: string): number {
  let before: number[] = [];
  let previous = Array.from({ length: b.length + 1 }, (_, j) => j);
  for (let i = 1; i <= a.length; i++) {
    const row = [i];
    for (let j = 1; j <= b.length; j++) {
      const same = a[i - 1] === b[j - 1] ? 0 : 1;
      let best = Math.min((previous[j] as number) + 1, (row[j - 1] as number) + 1, (previous[j - 1] as number) + same);
      const swapped = i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1];
      if (swapped) best = Math.min(best, (before[j - 2] as number) + 1);
      row.push(best);
    }
    before = previous;
    previous = row;
  }
  return previous[b.length] as number;
}

/** Names that differ only in case, or in "_" and "-", count as equal. */
function plain(name: string): string {
  return name.toLowerCase().replaceAll("_", "-");
}

/**
 * Returns the name of `names` nearest to `given`: at most a third of its letters, or two, must
 * change. Ties go to the first. If none is that near, the only one that begins with `given`, else
 * undefined.
 */
export function nearestName(given: string, names: Iterable<string>): string | undefined {
  const wanted = plain(given);
  let best: string | undefined;
  let bestDistance = Math.min(wanted.length, Math.max(2, Math.floor(wanted.length / 3)) + 1);
  const longer: string[] = [];
  for (const name of names) {
    const candidate = plain(name);
    if (wanted.length > 1 && candidate.startsWith(wanted)) longer.push(name);
    if (Math.abs(candidate.length - wanted.length) >= bestDistance) continue;
    const distance = editDistance(wanted, candidate);
    if (distance < bestDistance) {
      best = name;
      bestDistance = distance;
    }
  }
  return best ?? (longer.length === 1 ? longer[0] : undefined);
}
