/** The status server answers while its store still waits for PD. */
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { loadConfig } from "../../../src/base/config/index.js";
import { NULL_LOGGER } from "../../../src/base/index.js";
import { memberEnvironment, type RootLogger, startTikvNode } from "../../../src/node/index.js";

/** Returns a server on a free port that hangs up on everybody, and its address. */
async function hangingUp() {
  const server = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
  await once(server, "listening");
  return { server, address: `127.0.0.1:${(server.address() as AddressInfo).port}` };
}

test("it listens before PD is asked, and knows nothing of the store", async () => {
  const [pd, status] = await Promise.all([hangingUp(), hangingUp()]);
  const loaded = loadConfig("store", undefined, [
    { flag: "--addr", key: "server.addr", value: "127.0.0.1:0" },
    { flag: "--status-addr", key: "server.status-addr", value: status.address },
  ]);
  assert.ok(loaded.ok);
  const env = memberEnvironment(NULL_LOGGER as RootLogger, 60_000, () => {});
  const options = { config: loaded.config.values, dataDir: "", pdEndpoints: [pd.address] };
  await once(status.server.close(), "close");
  const starting = startTikvNode(options, env);
  try {
    await Promise.race([once(pd.server, "connection"), starting]);
    const answers: string[] = [];
    for (const path of ["/live", "/status", "/ready", "/region", "/region/2", "/txn", "/slow"]) {
      const answer = await fetch(`http://${status.address}${path}`);
      answers.push(`${answer.status} ${await answer.text()}`.trim());
    }
    const notYet = "503 the store has not started yet";
    assert.equal(answers, [
      "200",
      notYet,
      `${notYet}: it waits for PD, or loads its Regions`,
      "200 []",
      "404 region(2) not found",
      notYet,
      notYet,
    ]);
  } finally {
    await Promise.allSettled([starting, env.shutdown.run()]);
    pd.server.close();
  }
});

test.run();
