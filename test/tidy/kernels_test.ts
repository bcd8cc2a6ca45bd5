/** Every kernel is called by the product, and the table of kernels lists exactly these. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { codeOf, filesBelow, textOf } from "./sources.js";

/** Returns the names that an AssemblyScript module exports, except `init`. */
function kernelsOf(code: string): string[] {
  const listed = [...code.matchAll(/export \{([^}]*)\}/g)].flatMap(([, names = ""]) =>
    names.split(",").flatMap((name) => /\w+(?=\s*$)/.exec(name) ?? []),
  );
  const declared = [...code.matchAll(/export function (\w+)/g)].map(([, name = ""]) => name);
  return [...listed, ...declared].filter((name) => name !== "init").sort();
}

/**
 * Returns the kernels that no product path calls. `callers` is the code outside src/base/kernel, which must
 * call the kernel's façade. `bundle` is the built program. The bundler drops functions that no entry
 * point reaches, so a façade that only dead code calls is missing from it.
 */
function uncalled(kernels: readonly string[], callers: string, bundle: string): string[] {
  return kernels.filter((name) => !new RegExp(`\\b${name}\\(`).test(callers) || !bundle.includes(`functions.${name}(`));
}

const INDEX = codeOf("assembly/index.ts");
const KERNELS = kernelsOf(INDEX);

test("the product calls every kernel", () => {
  assert.ok(KERNELS.includes("readyBatch"), "the scan finds kernels");
  assert.not.match(INDEX, /export \*/, "every export has its name in assembly/index.ts");
  const callers = filesBelow("src", ".ts").filter((path) => !path.startsWith("src/base/kernel/"));
  const bundle = filesBelow("build/app", ".js");
  assert.equal(uncalled(KERNELS, callers.map(codeOf).join("\n"), bundle.map(textOf).join("\n")), []);
});

test("the rule notices a kernel without a caller, and one that only dead code calls", () => {
  const kernels = kernelsOf(`export { used, x as dead,\n} from "./a";\nexport function spare() {}`);
  assert.equal(kernels, ["dead", "spare", "used"]);
  assert.equal(uncalled(kernels, "used(k); dead(k);", "k.functions.used(1)"), ["dead", "spare"]);
});

test("the table of kernels lists those that run", () => {
  const section = textOf("docs/internals/architecture.md").split("\n## Kernels\n")[1]?.split("\n## ")[0] ?? "";
  const listed = [...section.matchAll(/^\|[^|]*\|([^|]*)\|/gm)].flatMap(([, cell = ""]) =>
    [...cell.matchAll(/`(\w+)`/g)].map(([, name]) => name),
  );
  assert.equal(listed.sort(), KERNELS);
});

test.run();
