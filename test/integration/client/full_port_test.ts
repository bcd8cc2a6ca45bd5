/** A client beyond the connection limit of a port is told so. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { type Client, type ClientError, connect, open } from "../../../src/open/index.js";
import { runCtl } from "../../support/client/ctl.js";
import { eventually } from "../../support/eventually.js";
import { startRutile } from "../../support/process/rutile_process.js";

test("a full store refuses open, connect and ctl with the reason, and serves again when it has room", async () => {
  const server = await startRutile({ config: "[limits]\nconnections-max = 4\n" });
  const url = `rutile://${server.ready.pd}?connectTimeoutMs=300000`;
  const clients: Client[] = [];
  const refusalOf = async (begin: (url: string) => Promise<Client>): Promise<ClientError> => {
    try {
      for (;;) clients.push(await begin(url));
    } catch (error) {
      return error as ClientError;
    }
  };
  try {
    for (const begin of [open, connect]) {
      const { code, message } = await refusalOf(begin);
      assert.is(code, "RUTILE:Client:TooManyConnections", message);
      assert.match(message, /store \d+ at .*limit of connections.*limits\.connections-max/);
    }
    assert.match((await runCtl("--pd", server.ready.pd, "get", "k")).error, "TooManyConnections");
    for (const client of clients.splice(1)) await client.close();
    await clients[0]?.put("k", "v");
    clients.push(await eventually("there is room", () => open(url).catch(() => undefined)));
  } finally {
    for (const client of clients) await client.close();
    await server.stop();
  }
});

test.run();
