/** The status server: paths, content types, errors, limits. */
import { connect } from "node:net";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { NULL_LOGGER, NULL_METRICS, TikvError } from "../../../../src/base/index.js";
import { listenStatus, type StatusServer, type StatusSources } from "../../../../src/store/status/index.js";
import { REAL_CLOCK } from "../../../support/time/clocks.js";

const METRICS = "# TYPE a counter\na 1\n";
const READY = {
  isStarted: true,
  isConnectedToPd: true,
  arePeersCaughtUp: true,
  canPeersVote: true,
  isDiskStalled: false,
  isStopping: false,
};
const SOURCES: StatusSources = {
  readiness: () => READY,
  home: () => ({ address: "[::1]:1<b>", pdEndpoints: ["pd:2379"], isSecure: false }),
  metrics: (names) => (names.length === 0 ? METRICS : names.join()),
  slow: () => ({ total: 1 }),
  config: () => ({ storage: { "api-version": 1, "enable-ttl": true } }),
  regionIds: () => [2, 7],
  disk: () => ({ isStalled: false, slowScore: 4 }),
  diskUsage: () => "Normal",
  incomingBytes: () => 9,
  leaderless: () => [7],
  keyLoad: (direction) => ({ direction }),
  txn: () => ({ commands: { running: 3 } }),
  regionMeta: (id) => (id === 2 ? { region_state: { id: 2 } } : undefined),
};

const DEPS = { logger: NULL_LOGGER, clock: REAL_CLOCK, metrics: NULL_METRICS };

async function withServer(
  use: (url: string, server: StatusServer) => Promise<void>,
  sources: Partial<StatusSources> = {},
): Promise<void> {
  const server = await listenStatus({ host: "127.0.0.1", port: 0 }, { ...DEPS, sources: { ...SOURCES, ...sources } });
  try {
    await use(`http://127.0.0.1:${server.port}`, server);
  } finally {
    await server.close();
  }
}

async function get(url: string, method = "GET"): Promise<{ status: number; type: string | null; body: string }> {
  const response = await fetch(url, { method });
  const type = response.headers.get("content-type");
  return { status: response.status, type, body: await response.text() };
}

test("paths, content types and bodies", async () => {
  await withServer(async (url) => {
    const status = await get(`${url}/status`);
    assert.is(status.status, 200);
    assert.is(status.body, "");
    assert.equal(await get(`${url}/metrics`), {
      status: 200,
      type: "text/plain; version=0.0.4",
      body: METRICS,
    });
    assert.equal(await get(`${url}/config?full=true`), {
      status: 200,
      type: "application/json",
      body: '{"storage":{"api-version":1,"enable-ttl":true}}',
    });
    assert.is((await get(`${url}/region`)).body, "[2,7]");
    assert.is((await get(`${url}/txn`)).body, '{"commands":{"running":3}}');
    assert.equal(await get(`${url}/region/2`), {
      status: 200,
      type: "application/json",
      body: '{"region_state":{"id":2}}',
    });
  });
});

test("GET / names the page of the cluster; names in it stay text", async () => {
  await withServer(async (url) => {
    const home = await get(`${url}/`);
    assert.is(home.type, "text/html; charset=utf-8");
    assert.match(home.body, '<a href="http://pd:2379/dashboard/">');
    assert.match(home.body, "[::1]:1&#60;b&#62;");
    assert.not.match(home.body, "<b>");
  });
});

test("metrics may be asked for by name, and slow commands are shown", async () => {
  await withServer(async (url) => {
    assert.is((await get(`${url}/metrics?name[]=a&name[]=b`)).body, "a,b");
    assert.is((await get(`${url}/slow`)).body, '{"total":1}');
  });
});

test("pages of other web sites get no answers", async () => {
  await withServer(async (url) => {
    const reply = await fetch(`${url}/config`, { headers: { origin: "http://evil.example" } });
    assert.is(reply.status, 403);
  });
});

for (const [path, method, status, body] of [
  ["/region/3", "GET", 404, "region(3) not found"],
  ["/region/x", "GET", 404, "path /region/x not found"],
  ["/region/18446744073709551616", "GET", 400, "invalid region id"],
  ["/nothing", "GET", 404, "path not found"],
  ["/disk", "GET", 200, '{"stalled":false,"slow_score":4,"usage":"Normal","incoming_snapshot_bytes":9}'],
  ["/leaderless", "GET", 200, "[7]"],
  ["/key-load?of=read", "GET", 200, '{"direction":"read"}'],
  ["/key-load?last_ms=x", "GET", 400, "last_ms: expected a positive number"],
  ["/key-load?of=x", "GET", 400, "of: expected read or written"],
  ["/config", "POST", 404, "path not found"],
] as const) {
  test(`${method} ${path} answers ${status}`, async () => {
    await withServer(async (url) => {
      const answer = await get(url + path, method);
      assert.is(answer.status, status);
      assert.ok(answer.body.startsWith(body), answer.body);
    });
  });
}

for (const [lack, status, ready] of [
  [{}, 200, /^200 $/],
  [{ isStarted: false }, 503, /^503 .*waits for PD/],
  [{ isConnectedToPd: false }, 200, /^503 PD has not taken a heartbeat/],
  [{ canPeersVote: false }, 200, /^503 .*cannot vote yet/],
  [{ arePeersCaughtUp: false }, 200, /^503 .*apply their logs/],
  [{ isDiskStalled: true }, 200, /^503 the disk .* is stalled/],
  [{ isStopping: true }, 200, /^503 .*stopping/],
] as const) {
  test(`probes of a store with ${JSON.stringify(lack)}`, async () => {
    const readiness = { ...READY, ...lack };
    await withServer(
      async (url) => {
        assert.is((await get(`${url}/live`)).status, 200);
        assert.is((await get(`${url}/status`)).status, status);
        const answer = await get(`${url}/ready`);
        assert.match(`${answer.status} ${answer.body}`, ready);
        assert.is((await get(`${url}/ready`, "HEAD")).status, answer.status);
        const verbose = await get(`${url}/ready?verbose`);
        assert.is(verbose.status, answer.status);
        assert.is(JSON.parse(verbose.body).connected_to_pd, readiness.isConnectedToPd);
      },
      { readiness: () => readiness },
    );
  });
}

test("a source that throws is a 500 with its message, and the server stays up", async () => {
  const sources = {
    config: () => {
      throw new Error("no config yet");
    },
  };
  await withServer(async (url) => {
    const answer = await get(`${url}/config`);
    assert.is(answer.status, 500);
    assert.is(answer.body, "no config yet");
    assert.is((await get(`${url}/status`)).status, 200);
  }, sources);
});

test("headers over the limit are refused with 431", async () => {
  await withServer(async (_url, server) => {
    const reply = await new Promise<string>((resolve) => {
      const socket = connect(server.port, "127.0.0.1");
      socket.once("data", (data) => {
        resolve(data.toString());
        socket.destroy();
      });
      socket.write(`GET /status HTTP/1.1\r\nHost: a\r\nX: ${"x".repeat(70_000)}\r\n\r\n`);
    });
    assert.match(reply, /^HTTP\/1\.1 431 /);
  });
});

test("a taken port names the address", async () => {
  await withServer(async (_url, server) => {
    const error = await listenStatus({ host: "127.0.0.1", port: server.port }, { ...DEPS, sources: SOURCES }).then(
      () => undefined,
      (thrown: unknown) => thrown,
    );
    assert.ok(error instanceof TikvError);
    assert.is(error.code, "RUTILE:Net:AddressInUse");
    assert.is(error.message, `cannot listen on 127.0.0.1:${server.port}: in use`);
  });
});

test.run();
