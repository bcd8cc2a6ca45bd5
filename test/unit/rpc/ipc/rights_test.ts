/** Which users get through the IPC server of a directory, by the modes of the store's files. */
import { chmodSync, chownSync, linkSync, mkdirSync, readdirSync, symlinkSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { readLine, writeLine } from "../../../../src/rpc/ipc/handshake.js";
import { IpcServer, readOwnerFile } from "../../../../src/rpc/ipc/index.js";
import { socketPath, socketScope, writeOwnerFile } from "../../../../src/rpc/ipc/owner_file.js";
import { UserProgram } from "../../../support/open/program.js";
import { become, canBeOthers, GROUP, MEMBER, STRANGER, USER } from "../../../support/open/users.js";
import { tmpDir } from "../../../support/tmp.js";

type Modes = readonly [top: number, folders: number, files: number];

const CASES: readonly (readonly [Modes, readonly number[]])[] = [
  [[0o1777, 0o700, 0o600], [USER]],
  [[0o1777, 0o755, 0o644], [USER]],
  [[0o1777, 0o777, 0o600], [USER]],
  [[0o1777, 0o700, 0o666], [USER]],
  [[0o1777, 0o1777, 0o666], [USER]],
  [[0o2770, 0o2770, 0o640], [USER]],
  [
    [0o2770, 0o2770, 0o660],
    [USER, MEMBER],
  ],
  [
    [0o3777, 0o770, 0o660],
    [USER, MEMBER],
  ],
  [
    [0o1777, 0o777, 0o666],
    [USER, MEMBER, STRANGER],
  ],
];

const ipcServers: IpcServer[] = [];
test.after.each(() => {
  for (const ipcServer of ipcServers.splice(0)) ipcServer.close();
});

function storeWith([top, folders, files]: Modes): string {
  const dir = tmpDir("rights");
  const give = (name: string, mode: number): void => {
    chownSync(join(dir, name), USER, GROUP);
    chmodSync(join(dir, name), mode);
  };
  give("", top);
  for (const name of ["pd", "store", "store/db"]) {
    mkdirSync(join(dir, name));
    give(name, folders);
  }
  for (const name of ["pd/LOCK", "pd/CURRENT", "store/db/LOCK", "store/db/CURRENT"]) {
    writeFileSync(join(dir, name), "");
    give(name, files);
  }
  return dir;
}

async function served(modes: Modes, kind = "program"): Promise<string> {
  const dir = storeWith(modes);
  const owner = { kind, pdAddress: "pd:1", keyMode: "V1" };
  ipcServers.push(await IpcServer.open({ dir, owner, services: {} }));
  chmodSync(join(dir, "OWNER"), 0o644);
  return dir;
}

/** Returns whether a client gets in that checks nothing and makes one file, as older versions do. */
async function admitsPlain(dir: string, make: (file: string) => void): Promise<boolean> {
  const socket = connect(socketPath(readOwnerFile(dir)?.key ?? "", socketScope())).on("error", () => {});
  writeLine(socket, { nonce: "n" });
  make(join(dir, `.knock-${JSON.parse(await readLine(socket)).knock}`));
  writeLine(socket, { service: "hello", ticket: "" });
  return "ticket" in JSON.parse(await readLine(socket));
}

const fileOf = (uid: number) => (file: string) => {
  writeFileSync(file, "");
  chownSync(file, uid, GROUP);
};

if (canBeOthers()) {
  test("only who may read and write the store's files gets in, and nobody leaves a trace", async () => {
    const dirs = await Promise.all(CASES.map(([modes]) => served(modes)));
    const library = new URL("../../../../src/rpc/ipc/index.js", import.meta.url);
    for (const uid of [USER, MEMBER, STRANGER]) {
      const code = `import { IpcClient } from "${library}"; ${become(uid)}
        for (const dir of args) console.log(await new IpcClient(dir).enter("hello").then((it) => it.ok, () => false));
        process.stdout.write("", () => process.exit());`;
      const answers = await new UserProgram(code, ...dirs).output();
      assert.equal(
        answers.split("\n"),
        CASES.map(([, users]) => `${users.includes(uid)}`),
        `${uid}`,
      );
    }
    assert.not.match(dirs.map((dir) => readdirSync(dir, { recursive: true })).join(), "knock");
  });

  test("the owner decides, also about clients of older versions", async () => {
    const sticky = await served([0o3777, 0o770, 0o660]);
    assert.ok(await admitsPlain(sticky, fileOf(USER)));
    assert.not(await admitsPlain(sticky, fileOf(STRANGER)));
    for (const link of [linkSync, symlinkSync])
      assert.not(await admitsPlain(sticky, (file) => link(join(sticky, "pd/LOCK"), file)));
    assert.ok(await admitsPlain(await served([0o770, 0o770, 0o660]), fileOf(MEMBER)));
    assert.not(await admitsPlain(await served([0o770, 0o770, 0o640]), fileOf(MEMBER)));
    assert.ok(await admitsPlain(await served([0o770, 0o700, 0o600], "server"), fileOf(MEMBER)));
  });

  test("a stranger's owner file in a sticky directory names no owner", () => {
    const dir = storeWith([0o1777, 0o755, 0o644]);
    writeOwnerFile(dir, "key", "program");
    chownSync(join(dir, "OWNER"), USER, GROUP);
    assert.is(readOwnerFile(dir)?.key, "key");
    chownSync(join(dir, "OWNER"), STRANGER, GROUP);
    assert.is(readOwnerFile(dir), undefined);
  });
}

test.run();
