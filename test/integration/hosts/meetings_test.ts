/** The connections on which a host calls others. */
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Meetings } from "../../../src/pd/membership/meetings.js";
import type { Call } from "../../../src/pd/membership/ports.js";

import { eventually } from "../../support/eventually.js";

const CALL = {
  report: { host: {}, roster: { hosts: [] } },
  isJoining: false,
  isProbing: false,
} as unknown as Call;

test("a late answer fails no other call, and only a row of them ends the connection", async () => {
  const sockets: Socket[] = [];
  const silent = createServer((socket) => sockets.push(socket.on("error", () => {})));
  await once(silent.listen(0, "127.0.0.1"), "listening");
  const address = `127.0.0.1:${(silent.address() as AddressInfo).port}`;
  const meetings = new Meetings(undefined);
  const meet = async (timeoutMs: number): Promise<string> => {
    const met = await meetings.meet(address, CALL, timeoutMs);
    return met.ok ? "" : met.error.text;
  };
  try {
    let patient: string | undefined;
    void meet(3_600_000).then((text) => (patient = text));
    await eventually("the connection", () => sockets[0]);
    for (const _ of [1, 2]) assert.match(await meet(20), "Deadline exceeded");
    assert.equal([patient, sockets.length], [undefined, 1]);
    await meet(20);
    void meet(3_600_000);
    await eventually("a new connection", () => sockets[1]);
  } finally {
    meetings.close();
    for (const socket of sockets) socket.destroy();
    silent.close();
  }
});

test.run();
