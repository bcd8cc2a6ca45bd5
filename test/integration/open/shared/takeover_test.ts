/**
 * Who may take a shared directory over, and which directory.
 *
 * @full
 */
import { execFileSync } from "node:child_process";
import { chmodSync, chownSync, cpSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { open } from "../../../../src/open/index.js";
import { PATIENT, rejection } from "../../../support/client/cluster.js";
import { closeOwner, killOwners, SMALL, startOwner } from "../../../support/open/owner.js";
import { UserProgram } from "../../../support/open/program.js";
import { become, canBeOthers, GROUP, MEMBER } from "../../../support/open/users.js";
import { tmpDir } from "../../../support/tmp.js";

test.after(killOwners);

test("the guest of a directory that was refilled, even with its own copy, says so and holds no lock", async () => {
  const [dir, copy] = [tmpDir("shared"), tmpDir("copy")];
  await (await open(dir, { config: SMALL, ...PATIENT })).close();
  cpSync(dir, copy, { recursive: true });
  const owner = await startOwner(dir);
  const guest = await open(dir, { shared: true, ...PATIENT });
  try {
    // All in one turn, so the guest learns of the death only after the refill.
    owner.child.kill("SIGKILL");
    for (const name of readdirSync(dir)) rmSync(join(dir, name), { recursive: true, maxRetries: 9 });
    cpSync(copy, dir, { recursive: true });
    await owner.ended;
    assert.match(await rejection(guest.get("hello")), /^RUTILE:Engine:Io: .*replaced/);
    const next = await startOwner(dir);
    assert.match(await rejection(guest.backup(tmpDir("backup"))), "replaced");
    await closeOwner(next);
  } finally {
    await guest.close();
  }
});

if (canBeOthers()) {
  test("a member of the group is refused until it may write the files, and then takes over", async () => {
    const dir = tmpDir("shared");
    chownSync(dir, 0, GROUP);
    chmodSync(dir, 0o3777);
    const mask = process.umask(0o007);
    const owner = await startOwner(dir).finally(() => process.umask(mask));
    const code = `const options = ${JSON.stringify({ shared: true, config: SMALL, ...PATIENT })};
      const own = await open(args[1], options);
      await own.increment("n").finally(() => own.close());
      ${become(MEMBER)}
      const input = process.stdin[Symbol.asyncIterator]();
      console.log(await open(args[0], options).catch((error) => error.code + error.message), "tried");
      await input.next();
      const db = await open(args[0], options);
      console.log("as guest", await db.increment("n"));
      await input.next();
      console.log("as owner", await db.increment("n").finally(() => db.close()));`;
    const member = new UserProgram(code, dir, tmpDir("own"));
    try {
      await member.printed("tried");
      assert.match(member.stdout, /^RUTILE:Engine:Io.*read and write the store's files.*LOCK/);
      execFileSync("chmod", ["-R", "g+rwX", dir]);
      member.child.stdin?.write("\n");
      await member.printed("as guest 1");
      await closeOwner(owner);
      member.child.stdin?.end();
      assert.match(await member.output(), "as owner 2");
    } finally {
      member.child.kill("SIGKILL");
    }
  });
}

test.run();
