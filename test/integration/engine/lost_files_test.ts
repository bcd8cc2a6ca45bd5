/**
 * A directory that has lost a file or a folder shows all its data, or is refused with the name of what it lacks.
 *
 * @variants RUTILE_ENGINE=rocksdb,librocksdb
 * @full
 */
import { cpSync, readdirSync, rmSync, statSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { TikvError } from "../../../src/base/index.js";
import { open } from "../../../src/open/index.js";
import { PATIENT } from "../../support/client/cluster.js";
import { bindingOfEnvironment, bindingPresent } from "../../support/engine/harness.js";
import { readImage } from "../../support/engine/power/disk.js";
import { UserProgram } from "../../support/open/program.js";
import { tmpDirInMemory } from "../../support/tmp.js";

const binding = bindingOfEnvironment();
const each = bindingPresent(binding) ? test : test.skip;
const options = { config: { "engine.binding": binding, "storage.reserve-space": "0KiB" }, ...PATIENT };

/** The first value lies in a table file; after a kill, only the log has the second. */
async function written(ending: string): Promise<string> {
  const dir = tmpDirInMemory("lost");
  const program = new UserProgram(
    `const first = await open(args[0], ${JSON.stringify(options)});
    await first.batch().put("a", "old").put("b", "kept").write();
    await first.close();
    const db = await open(args[0], ${JSON.stringify(options)});
    await db.put("a", "new");
    ${ending}`,
    dir,
  );
  await program.ended;
  assert.is(program.stderr, "");
  return dir;
}

/** Returns whether a copy of `source` without `name` opens. */
async function opensWithout(source: string, name: string, readOnly: boolean): Promise<boolean> {
  const dir = `${source}.copy`;
  cpSync(source, dir, { recursive: true });
  try {
    rmSync(join(dir, name), { recursive: true });
    const before = readImage(dir);
    const db = await open(dir, { ...options, readOnly }).catch((error: TikvError) => error);
    if (db instanceof TikvError) {
      assert.match(db.code, /^RUTILE:Engine:(Corruption|Format)$/, `${name}: ${db.message}`);
      const named = name.endsWith("RUTILE_FORMAT") ? `${dirname(name)} holds` : name.replace(/\d+\.log$/, "*.log");
      assert.ok(db.message.includes(`.copy/${named}`), `${name}: ${db.message}`);
    } else {
      assert.equal(await db.text.batchGet(["a", "b"]).finally(() => db.close()), ["new", "kept"], name);
    }
    if (readOnly) assert.equal(readImage(dir), before, name);
    return !(db instanceof TikvError);
  } finally {
    rmSync(dir, { recursive: true });
  }
}

for (const [how, ending] of [
  ["a clean stop", "await db.close();"],
  ["a kill", 'process.kill(process.pid, "SIGKILL");'],
] as const) {
  each(`each file and folder in turn, after ${how}`, async () => {
    const source = await written(ending);
    const names = readdirSync(source, { recursive: true, encoding: "utf8" });
    assert.ok(names.some((name) => name.endsWith(".log")));
    for (const name of names) {
      const opens = await opensWithout(source, name, true);
      assert.is(await opensWithout(source, name, false), opens, name);
      if (name.endsWith(".log")) assert.is(opens, statSync(join(source, name)).size === 0, name);
    }
  });
}

test.run();
