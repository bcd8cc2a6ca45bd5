/**
 * The packages that every start needs. They become part of the bundles, because Node takes longer to find and load
 * their many small files than to run them.
 */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";

/** Returns the plugin for esbuild that leaves all packages outside, except for these and `others`. */
export function joinedPackages(...others) {
  const joined = new RegExp(`^(${["#pb", "denque", "long", "protobufjs", ...others].join("|")})(/|$)`);
  return {
    name: "joined",
    setup({ onResolve }) {
      onResolve({ filter: /^[^.]/ }, ({ kind, path }) =>
        kind === "entry-point" || joined.test(path) ? undefined : { path, external: true },
      );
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
