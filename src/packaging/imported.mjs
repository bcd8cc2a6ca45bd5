/**
 * Finds the module that declares an imported name. The sources import through the index of a folder, which names all
 * its modules, and esbuild would put them all into the chunk of whoever imports one.
 */
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";

const IMPORT = /^import \{([^}]*)\} from "(\.[^"]+)";$/gm;
const NAMED = /^export \{([^}]*)\} from "(\.[^"]+)";$/gm;
const ALL = /^export \* from "(\.[^"]+)";$/gm;
const DECLARED = /^export (?:async )?(?:function\*?|class|const|let) ([\w$]+)/gm;

/** Returns the pairs of a list such as "a, b as c". */
function pairsOf(list) {
  const items = list.split(",").map((item) => item.trim().split(" as "));
  return items.filter(([name]) => name !== "").map(([name, alias = name]) => [name, alias]);
}

const known = new Map();

/** Returns where each export of a compiled module is declared, as far as the patterns above show that. */
function exportsOf(path) {
  if (known.has(path)) return known.get(path);
  const text = readFileSync(path, "utf8");
  const found = new Map([...text.matchAll(ALL)].flatMap(([, from]) => [...exportsOf(join(dirname(path), from))]));
  for (const [, list, from] of text.matchAll(NAMED))
    for (const [name, alias] of pairsOf(list)) found.set(alias, declarationOf(join(dirname(path), from), name));
  for (const [, name] of text.matchAll(DECLARED)) found.set(name, { path, name });
  known.set(path, found);
  return found;
}

function declarationOf(path, name) {
  return exportsOf(path).get(name) ?? { path, name };
}

/** Returns a compiled module that imports each name from `specifierOf({ path, name })` of its declaration. */
export function withDirectImports(path, text, specifierOf) {
  return text.replace(IMPORT, (_, list, from) => {
    const lines = pairsOf(list).map(([name, alias]) => {
      const declared = declarationOf(join(dirname(path), from), name);
      return `import { ${declared.name} as ${alias} } from ${JSON.stringify(specifierOf(declared))};`;
    });
    return lines.join(" ");
  });
}
