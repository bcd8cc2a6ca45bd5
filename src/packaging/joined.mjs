/**
 * The packages that every start needs. They become part of the bundles, because Node takes longer to find and load
 * their many small files than to run them.
 */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

/** fdb-tuple checks one length with Node's `assert`, which takes longer to load than the package. */
const ASSERT = "module.exports = (holds, message) => { if (!holds) throw new Error(message); };";

/** Returns the plugin for esbuild that leaves all packages outside, except for these and `others`. */
export function joinedPackages(...others) {
  const joined = new RegExp(`^(${["#pb", "denque", "fdb-tuple", "long", "protobufjs", ...others].join("|")})(/|$)`);
  return {
    name: "joined",
    setup({ onLoad, onResolve }) {
      onResolve({ filter: /^[^.]/ }, ({ importer, kind, path }) => {
        if (path === "assert" && importer.includes("fdb-tuple")) return { path, namespace: "assert" };
        return kind === "entry-point" || joined.test(path) ? undefined : { path, external: true };
      });
      onLoad({ filter: /^/, namespace: "assert" }, () => ({ contents: ASSERT }));
    },
  };
}

/** Returns the licenses of the packages in a bundle. */
export function licensesOf(root, { inputs }) {
  const folders = new Set(
    Object.keys(inputs).flatMap((path) => /^.*node_modules\/(?:@[^/]+\/)?[^/]+/.exec(path) ?? []),
  );
  const namesByText = new Map();
  for (const folder of [...folders].sort()) {
    const { author, license, name } = JSON.parse(readFileSync(join(root, folder, "package.json"), "utf8"));
    const file = readdirSync(join(root, folder)).find((it) => /^licen[cs]e/i.test(it));
    const text = file ? readFileSync(join(root, folder, file), "utf8") : `${license}, by ${author.name ?? author}`;
    namesByText.set(text, [...(namesByText.get(text) ?? []), name]);
  }
  return [...namesByText].map(([text, names]) => `${names.join(", ")}\n${text}\n`).join("\n");
}
