/** The user of a loopback connection, from the system's table and from tables that lag or fail. */
import { once } from "node:events";
import { existsSync } from "node:fs";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { networkInterfaces } from "node:os";
import { suite } from "uvu";
import * as assert from "uvu/assert";
import { type TcpRow, tableEnd, tcpRowBatches } from "../../../../src/base/os/index.js";
import { localUsersGate } from "../../../../src/rpc/access/local_users.js";
import { PeerUsers } from "../../../../src/rpc/access/peer_user.js";
import { eventually } from "../../../support/eventually.js";
import { requires } from "../../../support/requires.js";

const test = suite("peer_user");
const opened: Socket[] = [];
test.after.each(() => {
  for (const socket of opened.splice(0)) socket.destroy();
});

interface Pair {
  readonly client: Socket;
  readonly accepted: Socket;
}

async function pair(listenOn = "127.0.0.1", dial = listenOn): Promise<Pair> {
  const server = createServer({ pauseOnConnect: true, allowHalfOpen: true }).listen(0, listenOn);
  await once(server, "listening");
  const client = connect((server.address() as AddressInfo).port, dial);
  const [[accepted]] = await Promise.all([once(server, "connection"), once(client, "connect")]);
  server.close();
  for (const socket of [client, accepted]) opened.push(socket.on("error", () => {}));
  return { client, accepted };
}

function rowOf({ accepted }: Pair, more: Partial<TcpRow> = {}): TcpRow {
  const local = tableEnd("127.0.0.1", accepted.remotePort as number);
  return {
    local,
    remote: tableEnd("127.0.0.1", accepted.localPort as number),
    state: "01",
    uid: 7,
    inode: "9",
    ...more,
  };
}

/** Each read gets the next of `tables`, and later reads the last. */
function reading(...tables: TcpRow[][]): PeerUsers {
  return new PeerUsers(async function* () {
    yield (tables.length > 1 ? tables.shift() : tables[0]) ?? [];
  });
}

test("a row that a read skips is found by the next, and a peer without a row has no user", async () => {
  const one = await pair();
  assert.is(await reading([], [], [rowOf(one)]).userOf(one.accepted), 7);
  const elsewhere = rowOf(one, { local: tableEnd("127.0.0.2", one.accepted.remotePort as number) });
  assert.is(await reading([elsewhere]).userOf(one.accepted), "unlisted");
});

test("a closed socket is not root's, and a later socket with the same ends is not the peer", async () => {
  const one = await pair();
  assert.is(await reading([rowOf(one, { uid: 0, inode: "0" })]).userOf(one.accepted), "gone");
  const row = rowOf(one);
  assert.is(await reading([{ ...row, state: "02" }]).userOf(one.accepted), "gone");
  await once(one.client.resetAndDestroy(), "close");
  assert.is(await reading([row]).userOf(one.accepted), "gone");
});

test("only a system without a table cannot tell; a read that fails admits nobody", async () => {
  const { accepted } = await pair();
  assert.is(await new PeerUsers(async function* () {}).userOf(accepted), "untold");
  const failing = new PeerUsers(async function* () {
    yield await Promise.reject(new Error("EMFILE"));
  });
  assert.is(await failing.userOf(accepted), "gone");
});

test("a gate refuses a peer whose user it cannot learn, and names the cause", async () => {
  const one = await pair();
  const refusal = async (users: PeerUsers) => `${await localUsersGate(() => undefined, "", "", users)(one.accepted)}`;
  // Behind a redirect, the peer's row has the port that it has dialled.
  const redirected = await refusal(reading([rowOf(one, { remote: tableEnd("127.0.0.1", 80) })]));
  assert.match(redirected, /port redirect.*rutile secret.*--insecure/);
  assert.match(redirected, `connect directly to 127.0.0.1:${one.accepted.localPort},`);
  assert.match(await refusal(new PeerUsers(async function* () {})), "this system does not tell the user");
});

if (requires("Linux's table of sockets", () => existsSync("/proc/net/tcp"))) {
  const uid = process.geteuid?.();

  test("connections that wait together share a read", async () => {
    const pairs = await Promise.all(Array.from({ length: 200 }, () => pair()));
    let reads = 0;
    const users = new PeerUsers((ports) => {
      reads++;
      return tcpRowBatches(ports);
    });
    const found = await Promise.all(pairs.map(({ accepted }) => users.userOf(accepted)));
    assert.equal([...new Set(found)], [uid]);
    assert.ok(reads <= 5, `${reads} reads`);
  });

  test("a peer that has only stopped sending has its user, and one that has closed has none", async () => {
    const { accepted, client } = await pair();
    await once(client.end(), "finish");
    assert.is(await new PeerUsers().userOf(accepted), uid);
    client.destroy();
    await eventually("no user", async () => (await new PeerUsers().userOf(accepted)) === "gone");
  });

  if (Object.values(networkInterfaces()).some((all) => all?.some(({ address }) => address === "::1"))) {
    test("IPv6, and IPv4 through an IPv6 socket at either end", async () => {
      const mapped = "::ffff:127.0.0.1";
      for (const ends of [["::1"], ["127.0.0.1", mapped], [mapped, "127.0.0.1"]])
        assert.is(await new PeerUsers().userOf((await pair(...ends)).accepted), uid, `${ends}`);
    });
  }
}

test.run();
