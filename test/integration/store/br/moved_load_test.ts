/**
 * Bulk loads on three stores whose region splits or gets a new leader. Every replica names a file, and the
 * Ingest says whether to write again.
 * @full
 */
import { randomBytes } from "node:crypto";
import { Client, credentials } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8 } from "../../../../src/base/index.js";
import { API_VERSION, keyToRaw } from "../../../../src/format/codec/index.js";
import type { import_sstpb } from "../../../../src/format/pb/index.js";
import type { Cluster, ClusterRegion } from "../../../../src/testing/index.js";
import { importCall, loadCall } from "../../../support/backup/rig.js";
import { NO_DEADLINES } from "../../../support/client/cluster.js";
import { eventually } from "../../../support/eventually.js";
import { boundaryAt, KEY_MODE_NAMES, KEY_MODES, type KeyModeName } from "../../../support/key_modes.js";
import { startTxnCluster, Wire, wiredClient } from "../../../support/txn/cluster.js";

type Kind = "raw" | "txn";

/** More than a load gathers, so that the next pair makes the leader write it. */
const VALUE = new Uint8Array(200_000);

/** Loads the keys `a` to `d` of one kind. It knows their region as PD told it at the last `locate`. */
class Loader {
  region!: ClusterRegion;
  private readonly clients: Client[];

  constructor(
    private readonly cluster: Cluster,
    private readonly mode: KeyModeName,
    private readonly kind: Kind,
  ) {
    this.clients = cluster.stores.map(({ address }) => new Client(address, credentials.createInsecure()));
  }

  /** Finds the region, and makes store 0 its leader. */
  async locate(): Promise<void> {
    await this.cluster.ready();
    const key = boundaryAt(this.mode, this.kind, "a");
    const regions = await this.cluster.regions();
    const region = regions.reverse().find(({ startKey }) => Buffer.compare(startKey, key) <= 0);
    assert.ok(region);
    this.region = region;
    await this.cluster.transferLeader(region.id, 0);
  }

  /** Writes `name` and a second key to all replicas; `meanwhile` runs before the streams end. */
  async write(name: string, meanwhile?: () => Promise<void>): Promise<import_sstpb.SSTMeta[]> {
    const { kind, mode } = this;
    const meta = { uuid: randomBytes(16), apiVersion: API_VERSION[mode], ...this.target() };
    const calls = this.clients.map((client) => loadCall(client, kind === "raw" ? "RawWrite" : "Write", meta));
    const keyOf = (text: string) => keyToRaw(boundaryAt(mode, kind, text));
    const pairs = [
      { key: keyOf(name), value: VALUE },
      { key: keyOf(`${name} last`), value: utf8("1") },
    ];
    for (const call of calls) call.send({ pairs, commitTs: 1, ts: 1 });
    await meanwhile?.();
    const answers = await Promise.all(calls.map((call) => call.end()));
    for (const { error, metas } of answers) assert.equal([error, metas.length], [null, 1]);
    return answers[0]?.metas ?? [];
  }

  /** Returns the error, or null. */
  async ingest(store: number, ssts: import_sstpb.SSTMeta[]) {
    const found = this.region.peers.find(({ storeId }) => storeId === this.cluster.stores[store]?.id);
    assert.ok(found);
    const peer = { id: found.id, storeId: found.storeId };
    const request = { context: { peer, ...this.target() }, ssts };
    return (await importCall(this.clients[store] as Client, "MultiIngest", request)).error;
  }

  close(): void {
    for (const client of this.clients) client.close();
  }

  private target() {
    const { confVer, id, version } = this.region;
    return {
      regionId: id,
      regionEpoch: { confVer, version },
    };
  }
}

async function checkLoads(cluster: Cluster, mode: KeyModeName, kind: Kind): Promise<void> {
  const loader = new Loader(cluster, mode, kind);
  const reader = await (kind === "raw"
    ? cluster.client({ ...NO_DEADLINES, kind: "raw" })
    : wiredClient(cluster, new Wire(), { apiVersion: "auto", ...NO_DEADLINES }));
  const has = async (key: string) => (await (kind === "txn" ? await reader.snapshot() : reader).get(key)) !== undefined;
  try {
    await loader.locate();
    const broken = await loader.write("a", async () => {
      await eventually("the first pair", () => has("a"));
      await cluster.transferLeader(loader.region.id, 1);
    });
    assert.ok((await loader.ingest(0, broken))?.notLeader);
    // The new leader has the whole load only if the pairs reached it after its election.
    const refusal = await loader.ingest(1, broken);
    assert.ok(refusal === null ? await has("a last") : refusal.staleCommand);

    // client-java follows NotLeader with the files that the old leader has named.
    const redirected = await loader.write("b");
    assert.ok((await loader.ingest(0, redirected))?.notLeader);
    assert.is(await loader.ingest(1, redirected), null);
    assert.ok(await has("b last"));

    await loader.locate();
    const split = await loader.write("c", async () => {
      await cluster.splitAt(boundaryAt(mode, kind, "x"));
    });
    assert.ok((await loader.ingest(0, split))?.epochNotMatch);
    assert.ok((await loader.ingest(0, await loader.write("d")))?.epochNotMatch);
    await loader.locate();
    assert.is(await loader.ingest(0, await loader.write("c")), null);
    assert.equal([await has("c last"), await has("d")], [true, false]);
  } finally {
    loader.close();
    await reader.close();
  }
}

for (const mode of KEY_MODE_NAMES) {
  for (const kind of mode === "V1TTL" ? (["raw"] as const) : (["raw", "txn"] as const)) {
    test(`${mode}, ${kind}: the Ingest reports a new leader and a split`, async () => {
      const config = { "schedule.leader-schedule-limit": 0, ...KEY_MODES[mode] };
      const { cluster, stop } = await startTxnCluster({ stores: 3, config });
      await checkLoads(cluster, mode, kind).finally(stop);
    });
  }
}

test.run();
