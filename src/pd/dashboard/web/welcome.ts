/** What a cluster without keys shows: how to connect to it, and write the first one. */
import { type Child, h } from "./dom.js";
import { runnable } from "./names.js";
import { PORTLESS, withoutScheme } from "./parts.js";
import type { KeysJson, OverviewJson } from "./types.js";

/** Returns how a command and a program name the cluster, and what the reader must fill in. */
function waysTo(url: string): { readonly flags: string; readonly target: string; readonly note?: string } {
  if (PORTLESS.test(url)) return { flags: "--data-dir DIR", target: "DIR", note: "DIR is the path of the directory." };
  const address = withoutScheme(url);
  if (!url.startsWith("https:")) return { flags: `--pd ${address}`, target: `rutile://${address}` };
  return {
    flags: `--pd ${address} --secret-file FILE`,
    target: `rutile://SECRET@${address}`,
    note:
      "FILE holds the cluster's SECRET. A cluster with certificates takes --cacert, --cert and --key instead, " +
      "and the option tls.",
  };
}

/** `none` is the answer that has no key, of the kind that tools choose. */
export function welcome({ pd }: OverviewJson, none: KeysJson): Child {
  const { flags, note, target } = waysTo(pd.urls[0] ?? "");
  // Stores in the mode --ttl have only raw keys.
  const call = none.kind === "raw" ? "connect" : "open";
  const program = [
    `import { ${call} } from "rutile";`,
    "",
    `const db = await ${call}("${target}");`,
    'await db.json.put(["user", 1], { name: "Ada" });',
    "await db.close();",
  ];
  return h(
    "section",
    { id: "welcome" },
    h("h2", {}, none.hasKeyspaces ? "The default keyspace has no keys yet" : "There are no keys yet"),
    h("p", {}, "Write the first one from a terminal:"),
    h("pre", {}, h("code", {}, runnable(`rutile ctl ${flags} put hello world`))),
    h("p", {}, "Or from a program:"),
    h("pre", {}, h("code", {}, program.join("\n"))),
    note !== undefined && h("p", { class: "muted small" }, note),
  );
}
