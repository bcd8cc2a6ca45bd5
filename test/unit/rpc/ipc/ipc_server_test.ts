/** Who gets through the IPC server of a directory, and whom a client takes for its owner. */
import { generateKeyPairSync, sign } from "node:crypto";
import { once } from "node:events";
import { chmodSync, cpSync, existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import { join } from "node:path";
import { PassThrough } from "node:stream";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { VERSION } from "../../../../src/base/index.js";
import { readLine, writeLine } from "../../../../src/rpc/ipc/handshake.js";
import {
  directoryIdentity,
  IpcClient,
  IpcServer,
  type IpcTarget,
  readOwnerFile,
  SocketPipe,
} from "../../../../src/rpc/ipc/index.js";
import { UNAUTHENTICATED_MAX } from "../../../../src/rpc/ipc/ipc_server.js";
import { OWNER_FILE, socketPath, socketScope, writeOwnerFile } from "../../../../src/rpc/ipc/owner_file.js";
import { rejection } from "../../../support/client/cluster.js";
import { testPrng } from "../../../support/seeds.js";
import { tmpDir } from "../../../support/tmp.js";

const owner = { kind: "program", pdAddress: "pd:1", keyMode: "V1" };
const opened: { close(): unknown }[] = [];
test.after.each(() => {
  for (const each of opened.splice(0)) each.close();
});

async function openIpcServer(dir = tmpDir("ipc")) {
  const link = async () => (socket: Socket) => void socket.pipe(socket);
  const ipcServer = await IpcServer.open({ dir, owner, services: { link } });
  opened.push(ipcServer);
  return {
    dir,
    ipcServer,
    dial: () => connect(socketPath(ipcServer.pass.key, socketScope())).on("error", () => {}),
  };
}

/** Returns "in" if the echo behind the IPC server answers, else why not. */
async function visit(way: IpcTarget): Promise<string> {
  const entry = await new IpcClient(way).enter("link");
  if (!entry.ok) return entry.error;
  assert.equal(entry.value.owner, owner);
  return String(await once(entry.value.socket.end("in"), "data"));
}

function editOwnerFile(dir: string, fields: object): void {
  const file = join(dir, OWNER_FILE);
  writeFileSync(file, JSON.stringify({ ...JSON.parse(readFileSync(file, "utf8")), ...fields }));
}

/** An owner that is written out here, as version 1 of the protocol has it. `heard` gets the third lines. */
async function scriptedOwner(protocols: string, hasKey = true) {
  const dir = tmpDir("ipc");
  const { privateKey, publicKey } = generateKeyPairSync("ed25519");
  const key = publicKey.export({ type: "spki", format: "der" }).toString("base64");
  const signer = hasKey ? privateKey : generateKeyPairSync("ed25519").privateKey;
  const heard: Promise<string>[] = [];
  const server = createServer(async (socket) => {
    const { nonce } = JSON.parse(await readLine(socket.on("error", () => {})));
    const signature = sign(null, Buffer.from(nonce), signer).toString("base64");
    writeLine(socket, { signature, version: "9.0.0", protocols, knock: "ab", later: 1 });
    heard.push(readLine(socket));
    await heard.at(-1);
    writeLine(socket, { ticket: "t", ...owner });
    socket.pipe(socket);
  });
  opened.push(server);
  await once(server.listen(socketPath(key, "")), "listening");
  const ownerFile = `{"pid":"1","kind":"program","key":"${key}","directory":"${directoryIdentity(dir)}","scope":""}`;
  writeFileSync(join(dir, "OWNER"), ownerFile);
  return { dir, heard };
}

test("a client gets in, and leaves no trace; neither does an owner, nor one that was killed", async () => {
  const dir = tmpDir("ipc");
  writeOwnerFile(dir, "dead", "program");
  writeFileSync(join(dir, ".knock-00"), "");
  assert.match(await visit(dir), "does not answer");
  const { ipcServer } = await openIpcServer(dir);
  assert.equal([await visit(dir), await visit(ipcServer.pass)], ["in", "in"]);
  assert.equal(readdirSync(dir), ["OWNER"]);
  assert.not.match(readFileSync(join(dir, "OWNER"), "utf8"), ipcServer.pass.ticket);
  ipcServer.close();
  assert.equal(readdirSync(dir), []);
  assert.match(await visit(dir), "does not share it");
});

test("all versions of Rutile and of Node derive the same name from a key", () => {
  assert.match(socketPath("abc", ""), "rutile-ba7816bf8f01cfea414140de5dae2223");
  assert.match(socketPath("abc", "net:[1]"), /^\0[\w-]{39}-{68}$/);
});

test("without the file or the ticket, nobody gets in", async () => {
  const { dial, ipcServer } = await openIpcServer();
  assert.match(await visit({ ...ipcServer.pass, ticket: "0".repeat(32) }), "has not written");
  const socket = dial();
  writeLine(socket, { nonce: "n" });
  await readLine(socket);
  writeLine(socket, { service: "link", ticket: "" });
  assert.equal(Object.keys(JSON.parse(await readLine(socket))), ["refused"]);
  assert.is(await readLine(socket), "");
});

test("who may only read the directory is told so", async () => {
  const { dir } = await openIpcServer();
  const isRoot = process.geteuid?.() === 0;
  chmodSync(dir, 0o555);
  if (isRoot) process.seteuid?.(65_534);
  const refusal = await rejection(visit(dir));
  if (isRoot) process.seteuid?.(0);
  chmodSync(dir, 0o755);
  assert.match(refusal, `RUTILE:Engine:Io: only a process that may write ${dir} can share it`);
});

test("a copy does not lead to the owner of the original, whatever its owner file says", async () => {
  const [{ dir }, copy] = [await openIpcServer(), tmpDir("copy")];
  cpSync(dir, copy, { recursive: true });
  assert.is(readOwnerFile(copy), undefined);
  editOwnerFile(copy, { directory: directoryIdentity(copy) });
  assert.match(await visit(copy), "has not written");
});

test("a listener without the key of the owner file is no owner, and hears nothing", async () => {
  const { dir, heard } = await scriptedOwner("1", false);
  assert.match(await visit(dir), "does not answer");
  assert.equal(await Promise.all(heard), [""]);
});

test("a later version is used if it speaks this protocol, and else named", async () => {
  const fitting = await scriptedOwner("1,2");
  assert.is(await visit(fitting.dir), "in");
  assert.equal(await Promise.all(fitting.heard), ['{"service":"link","ticket":""}\n']);
  const refusal = await rejection(visit((await scriptedOwner("2,11")).dir));
  assert.match(refusal, `is open in Rutile 9.0.0, which cannot share it with Rutile ${VERSION}`);
});

test("damaged cards, and that of another container", async () => {
  const { dir } = await openIpcServer();
  editOwnerFile(dir, { scope: "net:[1]" });
  assert.match(await visit(dir), socketScope() === "" ? "only programs on Linux" : "another container");
  for (const text of ["", "{", "null", "[]", '{"key":1}']) {
    writeFileSync(join(dir, OWNER_FILE), text);
    assert.match(await visit(dir), "does not share it");
  }
});

test("a tool is reached without its abstract name too, and removes that socket", async () => {
  const dir = tmpDir("ipc");
  const ipcServer = await IpcServer.open({ dir, owner: { ...owner, kind: "tool" }, services: {} });
  editOwnerFile(dir, { scope: "net:[1]" });
  const entry = await new IpcClient(dir).enter("hello").finally(() => ipcServer.close());
  assert.ok(entry.ok);
  entry.value.socket.destroy();
  assert.not(existsSync(socketPath(ipcServer.pass.key, "")));
});

test("garbage is refused, and silent connections lock nobody out", async () => {
  const { dial, dir } = await openIpcServer();
  for (const text of ["\n", "null\n", '{"nonce":1}\n', "x".repeat(5000)]) {
    const socket = dial();
    socket.write(text);
    assert.match(await readLine(socket), "refused");
  }
  const silent = Array.from({ length: UNAUTHENTICATED_MAX }, dial);
  assert.is(await visit(dir), "in");
  assert.is(await readLine(silent[0] as Socket), "");
});

test("batches arrive whole, however their bytes are cut", () => {
  const prng = testPrng(1);
  const [wire, inlet] = [new PassThrough({ highWaterMark: 1 << 20 }), new PassThrough()];
  const pipeOn = (stream: unknown): SocketPipe => new SocketPipe(stream as Socket);
  const sent = Array.from({ length: 300 }, (_, i) => Buffer.alloc(prng.pick([0, 1, 4, 9, 700]), i));
  const arrived: Buffer[] = [];
  for (const batch of sent) pipeOn(wire).send(batch);
  pipeOn(inlet).listen({ onBatch: (batch) => arrived.push(batch), onEnd: () => {} });
  for (let rest: Buffer = wire.read(wire.readableLength); rest.length > 0;) {
    const length = prng.pick([1, 2, 3, 5, 50, 900]);
    inlet.emit("data", rest.subarray(0, length));
    rest = rest.subarray(length);
  }
  assert.equal(arrived, sent);
});

test.run();
