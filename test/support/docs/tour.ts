/** Takes the tour of the manual in a project that has installed the package. */
import { spawnSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import * as assert from "uvu/assert";
import { ANY_PORTS, Rutile } from "../process/rutile.js";
import { blocksOf, TOUR } from "./pages.js";

const ENDPOINT = "127.0.0.1:2379";
/** A busy machine may need more than the default 3 s. */
const PATIENCE = "?connectTimeoutMs=60000";
const COMMAND = "npx rutile ";

/** Does what the page says, in its order; only ports differ. */
export async function takeTour(project: string): Promise<void> {
  const [program = "", tested = "", served = "", encrypted = ""] = blocksOf(TOUR, "js").map(({ text }) => text);
  const lines = blocksOf(TOUR, "sh").flatMap(({ text }) => text.trim().split("\n"));
  const commands = lines.filter((line) => line.startsWith(COMMAND));
  const main = join(project, "node_modules/.bin/rutile");
  const [start = [], scan = [], exported = [], secret = [], restart = []] = commands.map((line) =>
    line.slice(COMMAND.length).split(" "),
  );
  assert.is(commands.length, 5, "what the page runs is run here");

  const run = (file: string, args: readonly string[]): string => {
    const { status, stderr, stdout } = spawnSync(file, args, { cwd: project, encoding: "utf8" });
    assert.is(status, 0, `${args.join(" ")}: ${stderr}${stdout}`);
    return stdout;
  };
  const serve = async (args: readonly string[], use: (pd: string) => Promise<void>) => {
    // The server does not run in the project's folder.
    const own = args.map((word) => (/^(data|secret)$/.test(word) ? join(project, word) : word));
    const server = new Rutile([...own, ...ANY_PORTS], { main });
    try {
      await use((await server.ready()).pd as string);
      assert.equal(await server.stop(), { code: 0, signal: null });
    } finally {
      await server.kill();
    }
  };

  const visit = (text: string): string => {
    writeFileSync(join(project, "first.js"), text);
    return run(process.execPath, ["first.js"]);
  };
  const opening = (lines: string, pd: string): string =>
    program.replace(/^const db = .*\n/m, lines).replace(ENDPOINT, pd + PATIENCE);

  assert.is(visit(program), "Ada\n1\n");
  writeFileSync(join(project, "first.test.js"), tested);
  run(process.execPath, ["--test", "first.test.js"]);

  await serve(start, async (pd) => {
    assert.is(visit(opening(served, pd)), "Ada\n2\n");
    assert.match(await (await fetch(`http://${pd}/`)).text(), "<title>Rutile</title>");
    const ctl = (args: readonly string[]) => run(main, ["ctl", "--pd", pd, ...args.slice(1)]);
    assert.match(ctl(scan), /^\["user",10\] +\{"name":"Ada"\}$/m);
    ctl(exported);
    const pairs = readFileSync(join(project, "pairs.jsonl"), "utf8");
    assert.match(pairs, '{"key":"visits","value":"2","key_kind":"txn"}\n');
  });

  assert.equal(secret.slice(-2), [">", "secret"]);
  writeFileSync(join(project, "secret"), run(main, secret.slice(0, -2)), { mode: 0o600 });
  await serve(restart, async (pd) => assert.is(visit(opening(encrypted, pd)), "Ada\n3\n"));
}
