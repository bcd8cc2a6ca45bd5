/** What the page's server answers, to whom, and what it refuses. */
import { createServer, type IncomingHttpHeaders, request } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB } from "../../../../src/base/index.js";
import type { KvPair } from "../../../../src/client/index.js";
import type { KeyReader } from "../../../../src/pd/dashboard/index.js";
import { pageOf } from "../../../../src/pd/dashboard/key_search.js";
import type { HeatJson, OverviewJson, RegionsJson } from "../../../../src/pd/dashboard/web/types.js";
import { eventually } from "../../../support/eventually.js";
import { regionsOf } from "../../../support/page/regions.js";
import { storeOf, viewOf, withPage } from "../../../support/page/served.js";

interface Reply {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
}

/** fetch sets Host itself, so this does not use it. */
function get(address: string, path: string, headers = {}, method = "GET"): Promise<Reply> {
  return new Promise((resolve, reject) => {
    const call = request(`http://${address}${path}`, { method, headers }, (response) => {
      const parts: Buffer[] = [];
      response.on("data", (part: Buffer) => parts.push(part));
      response.on("end", () => {
        const text = Buffer.concat(parts).toString("utf8");
        resolve({ status: response.statusCode ?? 0, headers: response.headers, text });
      });
    });
    call.on("error", reject).end();
  });
}

async function api<T>(address: string, path: string): Promise<T> {
  const { status, text } = await get(address, `/dashboard/api/${path}`);
  assert.is(status, 200, text);
  return JSON.parse(text) as T;
}

test("files have their types, a strict policy and an etag; nothing comes from outside", () =>
  withPage(viewOf({}), async (address) => {
    const root = await get(address, "/");
    assert.equal([root.status, root.headers.location], [302, "/dashboard/"]);
    const page = await get(address, "/dashboard/");
    assert.is(page.headers["content-type"], "text/html; charset=utf-8");
    const policy = String(page.headers["content-security-policy"]);
    assert.match(policy, "default-src 'none'; script-src 'self'; style-src 'self'");
    assert.match(policy, "require-trusted-types-for 'script'");
    assert.not.match(policy, "unsafe");
    assert.is(page.headers["access-control-allow-origin"], undefined);
    assert.not.match(page.text, /https?:|<style|style=|<script>/);
    const module = await get(address, "/dashboard/views/heat.js");
    assert.is(module.headers["content-type"], "text/javascript; charset=utf-8");
    const again = await get(address, "/dashboard/views/heat.js", {
      "if-none-match": module.headers.etag,
    });
    assert.equal([again.status, again.text], [304, ""]);
  }));

for (const [path, method, status, text] of [
  ["/dashboard/", "POST", 405, "read-only"],
  ["/dashboard/api/overview", "DELETE", 405, "read-only"],
  ["/dashboard/nothing.js", "GET", 404, "not found"],
  ["/dashboard/../../package.json", "GET", 404, "not found"],
  ["/dashboard/%2e%2e/files.js", "GET", 404, "not found"],
  ["/dashboard/api/constructor", "GET", 404, "not found"],
  ["/dashboard/api/regions?count=1e9", "GET", 400, "count: expected a whole number up to 200"],
  ["/dashboard/api/regions?order=id", "GET", 400, "order: expected one of key, size"],
  ["/dashboard/api/raft?region=../../base/config", "GET", 400, "region: expected a whole number"],
  ["/dashboard/api/heat?of=x", "GET", 400, "of: expected one of readBytes"],
  ["/dashboard/api/keys", "GET", 403, "dashboard.enable-key-browser = false"],
  ["/dashboard/api/value?key=61", "GET", 403, "dashboard.enable-key-browser = false"],
] as const) {
  test(`${method} ${path} answers ${status}`, () =>
    withPage(viewOf({}), async (address) => {
      const reply = await get(address, path, {}, method);
      assert.is(reply.status, status);
      assert.ok((JSON.parse(reply.text) as { error: string }).error.includes(text), reply.text);
    }));
}

test("keys are hex; bad hex is refused before the reader sees it", () => {
  const asked: unknown[] = [];
  const keys: KeyReader = {
    list: async (...given) => {
      asked.push(given);
      return { pairs: [] };
    },
    value: () => Promise.reject(new Error("a region has no leader")),
    withAdmin: () => Promise.reject(new Error("not asked")),
    withClient: () => Promise.reject(new Error("not asked")),
  };
  const use = async (address: string): Promise<void> => {
    await api(address, "keys?kind=txn&keyspace=a&start=00ff&prefix=00&contains=61&count=3");
    const filters = { prefix: Uint8Array.of(0), contains: Uint8Array.of(97) };
    const query = { start: Uint8Array.of(0, 255), ...filters, limit: 3 };
    assert.equal(asked, [[{ kind: "txn", keyspace: "a" }, query]]);
    assert.is((await get(address, "/dashboard/api/keys?start=0g")).status, 400);
    const failed = await get(address, "/dashboard/api/value?key=61");
    assert.equal([failed.status, failed.text], [502, '{"error":"a region has no leader"}']);
  };
  return withPage(viewOf({}), use, { keys });
});

test("10,000 regions are paged, filtered and found on the server", () => {
  const regions = regionsOf(10_000, (at) => ({ written: at === 4321 ? 5000 : 1 }));
  return withPage(viewOf({ regions }), async (address) => {
    const page = await api<RegionsJson>(address, "regions?from=9990&count=50");
    assert.equal([page.total, page.regions.length], [10_000, 10]);
    const busy = await api<RegionsJson>(address, "regions?order=written&count=1");
    assert.is(busy.regions[0]?.id, 4331);
    const byKey = await api<RegionsJson>(address, "regions?find=k004321x");
    assert.equal(
      byKey.regions.map(({ id }) => id),
      [4331],
    );
    const byId = await api<RegionsJson>(address, "regions?find=77");
    assert.equal(
      byId.regions.map(({ id }) => id),
      [77],
    );
    assert.is((await api<RegionsJson>(address, "regions?problem=any")).total, 100);
    assert.is((await api<RegionsJson>(address, "regions?problem=down-peer&store=4")).total, 0);
    const heat = await api<HeatJson>(address, "heat?of=writtenBytes");
    assert.ok(heat.keys.length <= 256 && heat.columns.length === 1);
  });
});

test("a store says itself whether it lives, whatever PD knows", async () => {
  const alive = createServer((_, response) => response.end("")).listen(0, "127.0.0.1");
  const frozen = createServer(() => undefined).listen(0, "127.0.0.1");
  const gone = createServer().listen(0, "127.0.0.1");
  const servers = [alive, frozen, gone];
  await Promise.all(servers.map((server) => new Promise((resolve) => server.on("listening", resolve))));
  const stores = servers.map((server, at) => {
    return storeOf(at + 1, `127.0.0.1:${(server.address() as AddressInfo).port}`);
  });
  await new Promise((resolve) => gone.close(resolve));
  const view = viewOf({ stores: [...stores, storeOf(4)] });
  await withPage(view, async (address) => {
    const { stores: shown } = await api<OverviewJson>(address, "overview");
    const health = shown.map((store) => store.health);
    assert.equal(health, ["answers", "silent", "silent", "unknown"]);
    assert.equal(
      shown.map(({ state }) => state),
      ["Up", "Up", "Up", "Up"],
    );
  });
  for (const server of [alive, frozen]) {
    server.closeAllConnections();
    server.close();
  }
});

test("64 requests run at a time; the next is refused until one has ended", () => {
  const waiting: (() => void)[] = [];
  const keys: KeyReader = {
    list: () => new Promise((resolve) => waiting.push(() => resolve({ pairs: [] }))),
    value: () => Promise.reject(new Error("not asked")),
    withAdmin: () => Promise.reject(new Error("not asked")),
    withClient: () => Promise.reject(new Error("not asked")),
  };
  const use = async (address: string): Promise<void> => {
    const running = Array.from({ length: 64 }, () => api(address, "keys"));
    await eventually("all requests run", () => waiting.length === 64);
    assert.is((await get(address, "/dashboard/api/regions")).status, 503);
    waiting.pop()?.();
    await Promise.race(running);
    await api(address, "regions");
    for (const answer of waiting) answer();
    await Promise.all(running);
  };
  return withPage(viewOf({}), use, { keys });
});

test("a list of keys ends with the value that passes 1 MiB, and says where it goes on", async () => {
  const value = new Uint8Array(MIB / 4);
  async function* pairs(): AsyncGenerator<KvPair> {
    for (let i = 0; i < 50; i++) yield { key: Uint8Array.of(i), value };
  }
  const page = await pageOf(pairs(), 200);
  assert.equal([page.pairs.length, page.next], [5, "05"]);
  assert.equal([page.pairs[0]?.value.length, page.pairs[0]?.valueBytes], [400, MIB / 4]);
});

test("a search that finds nothing ends after 10,000 pairs, and says where it goes on", async () => {
  async function* pairs(): AsyncGenerator<KvPair> {
    for (let i = 0; ; i++) yield { key: Uint8Array.of(i >> 8, i), value: Uint8Array.of(1) };
  }
  const page = await pageOf(pairs(), 50, Uint8Array.of(1, 2, 3));
  assert.equal(page, { pairs: [], examined: 10_000, next: "2710" });
});

test.run();
