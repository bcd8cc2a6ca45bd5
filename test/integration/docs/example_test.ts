/**
 * The files of docs/example: the program; its functions, in processes that compete and are killed; its store under
 * the real express-session. And the types on the example's page.
 * @full
 * @timeout 600
 */
import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { open } from "../../../src/open/index.js";
import { PATIENT } from "../../support/client/cluster.js";
import { blocksOf, compileStrictly, promised } from "../../support/docs/pages.js";
import { assertStoresSessions } from "../../support/docs/sessions.js";
import { SMALL } from "../../support/open/owner.js";
import { UserProgram } from "../../support/open/program.js";
import { tmpDirInMemory } from "../../support/tmp.js";
import { ROOT, textOf } from "../../tidy/sources.js";
import { reaches, upTo } from "../queue/support.js";

const PAGE = "docs/guide/example.md";
const KILLS = 20;

function shop(dir: string, shared: boolean, code: string): UserProgram {
  const head = `import { addToCart, book, checkOut, openShop, shutDown, signUp, writeReport }
      from "./docs/example/shop.mjs";
    const db = (await open(args[0], JSON.parse(args[1]))).values;
    const data = await openShop(db);
    const bookings = db.queue(["bookings"]);`;
  return new UserProgram(`${head}\n${code}`, dir, JSON.stringify({ shared, config: SMALL }));
}

test("the program prints what it promises, in the checkout and copied into a project", () => {
  const project = tmpDirInMemory();
  mkdirSync(join(project, "node_modules"));
  symlinkSync(ROOT, join(project, "node_modules/rutile"));
  cpSync(join(ROOT, "docs/example"), join(project, "shop"), { recursive: true });
  for (const main of [join(ROOT, "docs/example/main.mjs"), join(project, "shop/main.mjs")]) {
    const printed = execFileSync(process.execPath, [main], { encoding: "utf8" });
    assert.equal(printed.trimEnd().split("\n"), promised(textOf("docs/example/main.mjs")));
  }
});

test("sign-ups of four processes all get an answer, and each address one user", async () => {
  const dir = tmpDirInMemory();
  await using db = await open(dir, { ...PATIENT, config: SMALL, shared: true });
  const code = `const ids = await Promise.all(Array.from({ length: 200 },
      (_, i) => signUp(data, "Ada", i + "@example.com")));
    console.log(ids.filter((id) => id !== undefined).length);
    await db.close();`;
  const counts = await Promise.all(upTo(4).map(() => shop(dir, true, code).output()));
  assert.equal(
    [counts.reduce((sum, count) => sum + Number(count), 0), await db.count({ prefix: ["user", "#record"] })],
    [200, 200],
  );
});

test(`after each of ${KILLS} kills it goes on without waiting for a lease, and books each order once`, async () => {
  const dir = tmpDirInMemory();
  // Each start is killed with the lock and a job in its hands, whose leases would outlast the test.
  const code = `await writeReport(data);
    await db.lock(["reporter"], { ttlSeconds: 86_400 });
    const order = (await bookings.counts()).active;
    await addToCart(db, 1, [{ name: "tea", cents: 1n }]);
    await checkOut(db, 1);
    const own = (await bookings.list({ state: "waiting" })).at(-1).id;
    let booked = 0;
    const tell = () => booked++ === order && console.log("at work");
    bookings.work((job) => (job.id === own ? new Promise(tell) : book(db, job).then(tell)),
      { concurrency: 2, leaseMs: 86_400_000 });`;
  const timesMs: number[] = [];
  for (const kill of upTo(KILLS)) {
    const beganMs = performance.now();
    const program = shop(dir, kill % 4 > 1, code);
    await program.printed("at work");
    timesMs.push(Math.round(performance.now() - beganMs));
    program.child.kill(kill % 2 ? "SIGINT" : "SIGKILL");
    await program.ended;
  }
  console.log(`back at work after ${timesMs.join(", ")} ms`);
  const last = shop(
    dir,
    true,
    `const worker = bookings.work((job) => book(db, job));
    process.once("SIGTERM", () => shutDown(db, worker));
    console.log("up");`,
  );
  await last.printed("up");
  await using db = await open(dir, { ...PATIENT, config: SMALL, shared: true });
  await reaches(db.queue(["bookings"]));
  last.child.kill("SIGTERM");
  assert.equal([await last.output(), await db.values.get(["revenue"])], ["up", BigInt(KILLS)]);
});

test("the store keeps, prolongs and ends the sessions of express-session", () =>
  assertStoresSessions(textOf("docs/example/session_store.mjs")));

test("the types pass a strict check", () => {
  const folder = mkdtempSync(join(ROOT, "build/example-"));
  try {
    writeFileSync(join(folder, "shop.ts"), blocksOf(PAGE, "ts")[0]?.text ?? "none");
    compileStrictly(folder, ["shop.ts"]);
  } finally {
    rmSync(folder, { recursive: true });
  }
});

test.run();
