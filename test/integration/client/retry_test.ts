/** How raw calls react to region errors, moved leaders, dead stores, broken streams, time. */

import * as grpc from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { connectTool } from "../../../src/client/internal.js";
import type { errorpb } from "../../../src/format/pb/index.js";
import { type ClientCluster, rejection, withCluster } from "../../support/client/cluster.js";
import { ScriptedStore } from "../../support/client/scripted_store.js";
import { eventually } from "../../support/eventually.js";
import { freePort } from "../../support/free_ports.js";

type Store = ClientCluster["stores"][number];

const text = (bytes: Uint8Array | undefined): string | undefined =>
  bytes === undefined ? undefined : Buffer.from(bytes).toString();

/** Makes `store` answer the next commands with these errors, one each. */
function errorsOnce(store: Store, ...errors: errorpb.IError[]): void {
  const left = [...errors];
  store.script = () => left.shift();
}

test("the leader is followed where a store points to, without asking PD", () =>
  withCluster(
    async ({ client, cluster, pd, stores }) => {
      await client.put("a", "1");
      const asked = pd.count("GetRegion");
      const region = cluster.regions[0] as NonNullable<(typeof cluster.regions)[0]>;
      region.leader = 3;
      await client.put("a", "2");
      await client.put("a", "3");
      assert.equal(
        stores.map((store) => store.log.length),
        [2, 0, 2],
      );
      assert.is(pd.count("GetRegion"), asked);
    },
    { storesCount: 3 },
  ));

test("without a hint the other peers are asked", () =>
  withCluster(
    async ({ client, cluster, stores }) => {
      await client.put("a", "1");
      const region = cluster.regions[0] as NonNullable<(typeof cluster.regions)[0]>;
      region.leader = 2;
      errorsOnce(stores[0] as Store, { message: "not leader", notLeader: { regionId: region.id } });
      await client.put("a", "2");
      assert.is(text(cluster.get(Buffer.from("a"))?.value), "2");
    },
    { storesCount: 2 },
  ));

test("stores that point at each other do not hold a request up for ever", () =>
  withCluster(
    async ({ client, cluster, stores }) => {
      const [peer1, peer2] = cluster.regions[0]?.peers ?? [];
      const hint = (leader: object | undefined) => (): errorpb.IError => ({
        message: "not leader",
        notLeader: { leader: leader ?? null },
      });
      (stores[0] as Store).script = hint(peer2);
      (stores[1] as Store).script = hint(peer1);
      const code = await rejection(client.get("a"));
      assert.match(code, /^RUTILE:Client:RegionUnavailable: gave up after/);
      const asked = (stores[0]?.log.length ?? 0) + (stores[1]?.log.length ?? 0);
      assert.ok(asked < 200, `${asked} requests`);
    },
    { storesCount: 2, retryBudgetMs: 50 },
  ));

test("EpochNotMatch replaces the regions without asking PD", () =>
  withCluster(async ({ client, cluster, pd }) => {
    await client.put("a", "1");
    const asked = pd.count("GetRegion");
    for (const key of ["b", "c", "d"]) cluster.split(Buffer.from(key));
    await client.batchPut(["a", "b", "c", "d", "e"].map((key) => ({ key, value: key })));
    assert.is(cluster.pairs.size, 5);
    assert.is(pd.count("GetRegion"), asked);
  }));

test("a split costs no wait", () =>
  withCluster(
    async ({ client, cluster }) => {
      await client.put("a", "1");
      cluster.split(Buffer.from("b"));
      await client.put("c", "2");
      assert.is(cluster.pairs.size, 2);
    },
    { retryBudgetMs: 0 },
  ));

test("errors that a retry or a reload repairs are not seen by callers", () =>
  withCluster(
    async ({ client, pd, stores }) => {
      await client.put("a", "1");
      const cases: [string, errorpb.IError, "reload" | "stay"][] = [
        ["stale command", { staleCommand: {} }, "stay"],
        ["max ts", { maxTimestampNotSynced: {} }, "stay"],
        ["read index", { readIndexNotReady: {} }, "stay"],
        ["merging", { proposalInMergingMode: {} }, "stay"],
        ["not initialized", { regionNotInitialized: {} }, "stay"],
        ["data not ready", { dataIsNotReady: {} }, "stay"],
        ["region not found", { regionNotFound: {} }, "reload"],
        ["key not in region", { keyNotInRegion: {} }, "reload"],
        ["peer id", { mismatchPeerId: {} }, "reload"],
        ["epoch, empty", { epochNotMatch: {} }, "reload"],
        ["buckets", { bucketVersionNotMatch: {} }, "reload"],
        ["recovery", { RecoveryInProgress: {} }, "reload"],
        ["only a message", { message: "TiKV is Closing" }, "reload"],
        ["nothing at all", {}, "reload"],
      ];
      for (const [name, error, effect] of cases) {
        const asked = pd.count("GetRegion");
        errorsOnce(stores[0] as Store, error);
        assert.is(text(await client.get("a")), "1", name);
        assert.is(pd.count("GetRegion") - asked, effect === "reload" ? 1 : 0, name);
      }
    },
    { retryBudgetMs: 30_000 },
  ));

test("errors that no retry repairs are reported at once", () =>
  withCluster(async ({ client, stores }) => {
    const store = stores[0] as Store;
    const cases: [errorpb.IError, RegExp][] = [
      [{ message: "too large", raftEntryTooLarge: {} }, /^KV:Raftstore:EntryTooLarge: raftEntryTooLarge/],
      [{ FlashbackInProgress: {} }, /^RUTILE:Client:Refused/],
    ];
    for (const [error, pattern] of cases) {
      errorsOnce(store, error);
      assert.match(await rejection(client.put("a", "1")), pattern);
    }
    const texts: [string, RegExp][] = [
      ["max key size exceeded, size: 9000, limit: 8192", /^KV:Storage:KeyTooLarge: key "a": RawPut: max key/],
      ["ttl is not enabled, but get put request with ttl", /^KV:Storage:TtlNotEnabled: .*enable-ttl/],
      ["Api version in request does not match with TiKV storage", /^KV:Storage:ApiVersionNotMatched/],
      ["something else", /^RUTILE:Client:Refused: RawPut: something else\. See the server's error/],
    ];
    store.script = () => undefined;
    for (const [refusal, pattern] of texts) {
      store.refusal = refusal;
      assert.match(await rejection(client.put("a", "1")), pattern);
    }
  }));

test("a busy store is waited for, as long as it advises, outside of the budget", () =>
  withCluster(
    async ({ client, stores }) => {
      const store = stores[0] as Store;
      await client.put("a", "1");
      errorsOnce(store, { serverIsBusy: { reason: "scheduler is busy" } });
      const beganMs = performance.now();
      assert.is(text(await client.get("a")), "1");
      assert.ok(performance.now() - beganMs > 990, "the shortest wait for a busy store is 1 s");
      store.script = () => ({ serverIsBusy: { reason: "deadline is exceeded" } });
      assert.match(await rejection(client.get("a", { timeoutMs: 950 })), /^RUTILE:Client:(Region|Timeout)/);
    },
    { retryBudgetMs: 20 },
  ));

test("a store that moved to another address is found again through PD", () =>
  withCluster(async ({ client, cluster, stores }) => {
    await client.put("a", "1");
    (stores[0] as Store).stop();
    const moved = await ScriptedStore.start(1, cluster);
    assert.is(text(await client.get("a")), "1");
    moved.stop();
  }));

test("an address that belongs to another store now is resolved again", () =>
  withCluster(
    async ({ client, cluster, stores }) => {
      await client.put("a", "1");
      const [first, second] = stores as [Store, Store];
      const port = first.port;
      first.stop();
      second.stop();
      const swapped = [await ScriptedStore.start(2, cluster, port), await ScriptedStore.start(1, cluster)];
      assert.is(text(await client.get("a")), "1");
      for (const store of swapped) store.stop();
    },
    { storesCount: 2 },
  ));

test("a cut stream fails nobody: what was under way is sent again", () =>
  withCluster(async ({ client, stores }) => {
    const store = stores[0] as Store;
    await client.put("a", "1");
    store.silent = true;
    const waiting = Promise.all(Array.from({ length: 200 }, (_, i) => client.put(`k${i}`, "v")));
    await eventually("the requests came", () => store.batchSizes.length >= 3);
    store.silent = false;
    store.cutStreams();
    await waiting;
    assert.is(store.cluster.pairs.size, 201);
  }));

test("a compare-and-swap is not repeated when its fate is unknown", () =>
  withCluster(async ({ client, stores }) => {
    const store = stores[0] as Store;
    store.unaryFailure = () => ({ code: grpc.status.UNAVAILABLE, details: "connection reset" });
    const told = await rejection(client.compareAndSwap("a", undefined, "1"));
    assert.match(told, /^RUTILE:Client:Undetermined: .*connection reset/);
    assert.is(store.log.filter((command) => command === "*RawCompareAndSwap").length, 1);
  }));

test("a compare-and-swap of which the store does not know the end is not repeated; a put is", () =>
  withCluster(async ({ client, stores }) => {
    const store = stores[0] as Store;
    const swap = async (): Promise<string> => {
      const before = store.log.length;
      const told = await rejection(client.compareAndSwap("a", undefined, "1"));
      assert.equal(store.log.slice(before), ["*RawCompareAndSwap"]);
      return told;
    };
    errorsOnce(store, { undeterminedResult: {} });
    assert.match(await swap(), /^RUTILE:Client:Undetermined/);
    store.refusal = 'undetermined write result "the peer ends"';
    assert.match(await swap(), /^RUTILE:Client:Undetermined: .*the peer ends.*Read the key/);
    store.refusal = "";
    errorsOnce(store, { undeterminedResult: {} });
    await client.put("a", "2");
    assert.is(text(await client.get("a")), "2");
  }));

test("a compare-and-swap that was never sent is repeated", () =>
  withCluster(
    async ({ client, stores }) => {
      (stores[0] as Store).stop();
      const told = await rejection(client.compareAndSwap("b", undefined, "1"));
      assert.match(told, /^RUTILE:Client:StoreUnavailable: .*tikvRpc.*tikvRpc/);
    },
    { retryBudgetMs: 400 },
  ));

test("a dead store ends in StoreUnavailable, with what was tried and the remedy", () =>
  withCluster(
    async ({ client, stores }) => {
      await client.put("a", "1");
      (stores[0] as Store).stop();
      const told = await rejection(client.get("a"));
      assert.match(told, /^RUTILE:Client:StoreUnavailable: gave up after \d+ ms/);
      assert.match(told, /tikvRpc: store 1 at 127\.0\.0\.1:\d+: /);
      assert.match(told, /Check that the store is running/);
    },
    { retryBudgetMs: 200 },
  ));

test("a peer that does not answer is not asked first again, even by requests without retries", () =>
  withCluster(
    async ({ client, cluster, stores }) => {
      await client.put("a", "1");
      const region = cluster.regions[0] as NonNullable<(typeof cluster.regions)[0]>;
      region.leader = 2;
      (stores[0] as Store).silent = true;
      assert.match(await rejection(client.get("a", { timeoutMs: 100 })), /^RUTILE:Client:Timeout/);
      assert.is(text(await client.get("a")), "1");
    },
    { storesCount: 2, retryBudgetMs: 0 },
  ));

test("timeouts and aborts end an operation at once, and only that one", () =>
  withCluster(async ({ client, stores }) => {
    await client.put("a", "1");
    (stores[0] as Store).silent = true;
    const abort = new AbortController();
    const aborted = rejection(client.get("a", { signal: abort.signal }));
    const timed = rejection(client.get("a", { timeoutMs: 100 }));
    await eventually("both were sent", () => (stores[0]?.batchSizes.length ?? 0) >= 2);
    abort.abort();
    assert.match(await aborted, /^RUTILE:Client:Aborted/);
    assert.match(await timed, /^RUTILE:Client:Timeout/);
    (stores[0] as Store).silent = false;
    assert.is(text(await client.get("a")), "1");
    const before = AbortSignal.abort();
    assert.match(await rejection(client.get("a", { signal: before })), /^RUTILE:Client:Aborted/);
  }));

test("more waiting requests than allowed are refused", () =>
  withCluster(
    async ({ client, stores }) => {
      await client.put("a", "1");
      (stores[0] as Store).silent = true;
      const waiting = Array.from({ length: 10 }, () => rejection(client.get("a", { timeoutMs: 150 })));
      const over = await rejection(client.get("a"));
      assert.match(over, /^RUTILE:Client:TooManyPending: .*10 requests are waiting.*pendingMax/);
      for (const told of await Promise.all(waiting)) assert.match(told, /^RUTILE:Client:Timeout/);
    },
    { pendingMax: 10 },
  ));

test("an answer of another kind is a protocol error", () =>
  withCluster(async ({ client, stores }) => {
    await client.put("a", "1");
    (stores[0] as Store).onBatch = (stream, { requestIds }) => {
      stream.write({ responses: requestIds.map(() => ({ RawPut: {} })), requestIds });
      return true;
    };
    assert.match(await rejection(client.get("a")), /^RUTILE:Client:Protocol: .*RawGet with RawPut/);
    (stores[0] as Store).onBatch = (stream, { requestIds }) => {
      stream.write({ responses: [{ Empty: {} }], requestIds: [9999] });
      stream.write({ responses: requestIds.map(() => ({})), requestIds });
      return true;
    };
    assert.match(await rejection(client.get("a")), /^RUTILE:Client:Protocol: .*with nothing/);
  }));

test("without PD, a tool's client says which addresses were asked", async () => {
  const address = `127.0.0.1:${await freePort()}`;
  const told = await rejection(connectTool({ pdEndpoints: [address], retryBudgetMs: 100 }));
  assert.match(told, /^RUTILE:Client:PdUnavailable: gave up/);
  assert.match(told, address);
  assert.match(await rejection(connectTool({ pdEndpoints: [] })), /InvalidArgument/);
});

test("close ends what waits, and what comes after", () =>
  withCluster(async ({ client, stores }) => {
    await client.put("a", "1");
    (stores[0] as Store).silent = true;
    const waiting = rejection(client.get("a"));
    await eventually("it was sent", () => (stores[0]?.batchSizes.length ?? 0) >= 2);
    client.close();
    assert.match(await waiting, /^RUTILE:Client:Closed/);
    assert.match(await rejection(client.get("a")), /^RUTILE:Client:Closed/);
    assert.match(await rejection(client.scan().next()), /^RUTILE:Client:Closed/);
  }));

test("calls of client.pd are repeated while PD is unavailable, but not when it refuses", () =>
  withCluster(async ({ client, pd }) => {
    const away = { code: grpc.status.UNAVAILABLE, details: "away" };
    // The PD client itself tries twice.
    pd.scripts.set("GetAllStores", () => (pd.count("GetAllStores") <= 3 ? away : undefined));
    assert.ok((await client.pd.getAllStores()).ok);
    pd.scripts.set("GetAllStores", () => ({ code: grpc.status.PERMISSION_DENIED, details: "no" }));
    assert.not((await client.pd.getAllStores()).ok);
    assert.is(pd.count("GetAllStores"), 5);
    pd.scripts.set("GetAllStores", () => away);
    const limited = await client.pd.getAllStores(false, { timeoutMs: 50 });
    const pending = client.pd.getAllStores();
    client.close();
    for (const reply of [limited, await pending]) assert.is(reply.ok || reply.error.kind, "unavailable");
  }));

test("a store that cannot delete with compare-and-swap gives an error, and gets no key that was absent", () =>
  withCluster(async ({ client, cluster }) => {
    await client.put("a", "1");
    const kept = /^RUTILE:Client:Undetermined: .*cannot delete with compare-and-swap.*use delete\(\)/;
    assert.match(await rejection(client.compareAndDelete("a", "1")), kept);
    assert.match(await rejection(client.getAndDelete("a")), kept);
    assert.is((await client.compareAndDelete("a", "2")).deleted, false);
    assert.is(await client.getAndDelete("absent"), undefined);
    assert.is(cluster.get(Buffer.from("absent")), undefined);
  }));

test("a swap that deletes is undetermined if the read that confirms it fails", () =>
  withCluster(async ({ client, stores }) => {
    await client.put("a", "1");
    (stores[0] as Store).script = (command) =>
      command === "RawGet" ? { raftEntryTooLarge: { regionId: 1 } } : undefined;
    const failure = await rejection(client.compareAndDelete("a", "1"));
    assert.match(failure, /^RUTILE:Client:Undetermined: the read that confirms/);
  }));

test("a TiKV that can delete by a swap is believed", () =>
  withCluster(async ({ client, cluster, stores }) => {
    await client.put("a", "1");
    (stores[0] as Store).script = (command) => {
      if (command === "RawGet") cluster.delete(Buffer.from("a"));
      return undefined;
    };
    assert.is((await client.compareAndDelete("a", "1")).deleted, true);
  }));

test.run();
