/** "Did you mean …?": the known name that is closest to a mistyped one. */
import { distance as editDistance } from "fastest-levenshtein";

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
