/** A guest between two owners, with leases that the test grants or refuses. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB, TikvError, utf8, utf8Decode } from "../../../../src/base/index.js";
import { Guest } from "../../../../src/open/shared.js";
import type { Lease } from "../../../../src/open/thread.js";
import { IpcClient, IpcServer, SocketPipe } from "../../../../src/rpc/ipc/index.js";
import { LinkServer, pipePair, TIMESTAMPS_PATH, timestampRoute } from "../../../../src/rpc/link/index.js";
import { eventually } from "../../../support/eventually.js";
import { tmpDir } from "../../../support/tmp.js";

const LOCKED = new TikvError("RUTILE:Engine:Locked", "it is open in process 7");

function openOwner(dir: string): Promise<IpcServer> {
  const links = new LinkServer();
  const timestamps = timestampRoute((count) => BigInt(8 + count));
  links.add([
    ["/echo", (request) => request],
    [TIMESTAMPS_PATH, timestamps],
  ]);
  const owner = { kind: "program", pdAddress: "pd:1", keyMode: "V1" };
  return IpcServer.open({
    dir,
    owner,
    services: { link: async () => (socket) => links.serve(new SocketPipe(socket)) },
  });
}

/** Returns a guest whose owner has gone, and whose own lease has failed with `refusal`. */
async function orphan(patienceMs: number, refusal: Error) {
  const dir = tmpDir("guest");
  mkdirSync(join(dir, "pd"));
  let leases = 0;
  const lease = (): Promise<never> => {
    leases++;
    return Promise.reject(refusal);
  };
  const [own, owners] = pipePair();
  const guest = new Guest({ dir, patienceMs, lease }, own);
  owners.close();
  await eventually("an attempt to take over", () => leases > 0);
  const echo = async (bytes = utf8("hi")): Promise<string> => {
    const reply = await guest.link.call("/echo", bytes, Infinity);
    return reply.ok ? utf8Decode(reply.value) : reply.error.message;
  };
  return { dir, echo, guest };
}

test("calls wait for the next owner, up to a bound", async () => {
  const { dir, echo, guest } = await orphan(Infinity, LOCKED);
  assert.match((await Promise.all([echo(new Uint8Array(65 * MIB)), echo()]))[1], "too many calls");
  const waiting = echo();
  const ipcServer = await openOwner(dir);
  assert.is(await waiting.finally(guest.release).finally(() => ipcServer.close()), "hi");
});

test("calls learn who keeps them out, and work again when an owner lets them in", async () => {
  const { dir, echo, guest } = await orphan(1, LOCKED);
  assert.match(await echo(), "is open in process 7, which does not share it");
  const ipcServer = await openOwner(dir);
  assert.is(
    await echo()
      .finally(guest.release)
      .finally(() => ipcServer.close()),
    "hi",
  );
});

test("any other failure of a takeover ends the client, and release() ends a search", async () => {
  const damage = new TikvError("RUTILE:Engine:Corruption", "damaged");
  const { guest } = await orphan(Infinity, damage);
  assert.is(await eventually("the failure", () => guest.failed.reason), damage);
  const seeking = await orphan(Infinity, LOCKED);
  const waiting = seeking.echo();
  await Promise.all([guest.release(), seeking.guest.release()]);
  assert.match(await waiting, "closed");
});

test("a directory that is replaced during the takeover is given back", async () => {
  const dir = tmpDir("guest");
  mkdirSync(join(dir, "pd"));
  writeFileSync(join(dir, "pd", "IDENTITY"), "one");
  let isHeld = false;
  const lease = async (): Promise<Lease> => {
    writeFileSync(join(dir, "pd", "IDENTITY"), "two");
    isHeld = true;
    const release = async (): Promise<void> => {
      isHeld = false;
    };
    const failed = new AbortController().signal;
    return { pipe: pipePair()[0], keyMode: "V1", failed, pass: () => Promise.reject(), release };
  };
  const [own, owners] = pipePair();
  const guest = new Guest({ dir, patienceMs: Infinity, lease }, own);
  owners.close();
  await eventually("the end of the takeover", () => isHeld || guest.failed.aborted);
  assert.match(`${guest.failed.reason}`, "replaced");
  assert.not(isHeld);
  await guest.release();
});

test("a call and its answer have the bytes of protocol 1, which other versions rely on", async () => {
  const ipcServer = await openOwner("");
  const hex = (text: string): Buffer => Buffer.from(text.replaceAll(" ", ""), "hex");
  try {
    const entry = await new IpcClient(ipcServer.pass).enter("link");
    assert.ok(entry.ok);
    const { socket } = entry.value;
    const call = [hex("22000000 08000000 05000000 01 10"), utf8("/link/Timestamps"), hex("0100000000000000")];
    const answer = hex("12000000 08000000 05000000 03 00 0900000000000000");
    socket.write(Buffer.concat(call));
    assert.equal(await eventually("the answer", () => socket.read(answer.length)), answer);
  } finally {
    ipcServer.close();
  }
});

test.run();
