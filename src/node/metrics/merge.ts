/** Joins the metrics of several processes into one answer. PURE. */

const FAMILY_HEAD = /^# (?:HELP|TYPE) (\S+)/;
const SAMPLE_HEAD = /^([^{ ]+)(\{?)/;

/**
 * Returns `own` with the series of `others`, each of which gets its process's name in the label `member`. All are in
 * Prometheus' text format, which wants the series of a metric together, below a single HELP and TYPE.
 */
export function mergeMetrics(own: string, others: ReadonlyMap<string, string>): string {
  const families = new Map<string, { readonly heads: Set<string>; readonly samples: string[] }>();
  for (const [member, text] of [["", own] as const, ...others]) {
    const labelled = (_: string, name: string, brace: string): string =>
      `${name}{member="${member}"${brace === "" ? "}" : ","}`;
    let name = "";
    for (const line of text.split("\n")) {
      if (line === "") continue;
      const head = FAMILY_HEAD.exec(line);
      name = head?.[1] ?? name;
      const family = families.getOrInsertComputed(name, () => ({ heads: new Set(), samples: [] }));
      if (head !== null) family.heads.add(line);
      else family.samples.push(member === "" ? line : line.replace(SAMPLE_HEAD, labelled));
    }
  }
  return [...families.values()].map(({ heads, samples }) => `${[...heads, ...samples].join("\n")}\n`).join("\n");
}
