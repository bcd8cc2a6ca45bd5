/** Every HTTP route of PD and of a store makes the same check of Host and Origin. */
import { request } from "node:http";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { startRutile } from "../../support/process/rutile_process.js";

const CONFIG = `dashboard.allowed-hosts = ["proxy.example"]
server.status-allowed-hosts = ["proxy.example"]
server.advertise-status-addr = "store.example:0"
`;
const BROWSER = { "user-agent": "Mozilla/5.0", "accept-language": "en" };

/** fetch sets Host itself, so this does not use it. */
function statusOf(url: string, headers: Record<string, string>, method = "GET"): Promise<number> {
  return new Promise((resolve, reject) => {
    const call = request(url, { method, headers, agent: false }, (response) => {
      resolve(response.resume().statusCode ?? 0);
    });
    call.on("error", reject).end();
  });
}

test("a browser gets answers under the server's own names only, a program under any", async () => {
  const node = await startRutile({ config: CONFIG });
  const { pd } = node.ready;
  // The ready file has the advertised name, which is only ever sent as a header.
  const status = `127.0.0.1:${node.ready.status.split(":")[1]}`;
  const urls = [
    ...["/pd/api/v1/stores", "/metrics", "/dashboard/", "/dashboard/api/overview"].map((path) => `http://${pd}${path}`),
    ...["/", "/config", "/metrics", "/region"].map((path) => `http://${status}${path}`),
  ];
  const rebound = { host: "evil.example", origin: "http://evil.example" };
  try {
    for (const [headers, expected] of [
      [{ ...BROWSER, ...rebound }, 403],
      [{ ...BROWSER, host: "evil.example" }, 403],
      [{ ...BROWSER, origin: "http://evil.example" }, 403],
      [{ ...BROWSER, host: "proxy.example", origin: "https://proxy.example" }, 200],
      [BROWSER, 200],
      [{ "user-agent": "Prometheus/2.53", host: "pd-0.pd.svc.example:2379" }, 200],
    ] as const) {
      for (const url of urls) assert.is(await statusOf(url, headers), expected, `${url} ${JSON.stringify(headers)}`);
    }
    assert.is(await statusOf(`http://${pd}/pd/api/v1/store/1`, rebound, "DELETE"), 403);
    assert.is(await statusOf(`http://${status}/config`, { ...BROWSER, host: "store.example" }), 200);
  } finally {
    await node.stop();
  }
});

test.run();
