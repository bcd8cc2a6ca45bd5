/** A cluster's first watch of raw pairs, before which the TTL pass keeps no history. */
import { mock } from "node:test";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { WatchTooOldError } from "../../../src/client/index.js";
import { connect } from "../../../src/open/index.js";
import { CausalTs } from "../../../src/store/storage/raw/causal_ts.js";
import { TtlChecker } from "../../../src/store/storage/raw/ttl_checker.js";
import { RawHistory } from "../../../src/store/storage/region/raw_history.js";
import { NO_DEADLINES, PATIENT } from "../../support/client/cluster.js";
import { eventually } from "../../support/eventually.js";
import { startTxnCluster } from "../../support/txn/cluster.js";
import { lineOf } from "../../support/watch/changes.js";

const config = { "storage.api-version": 2, "storage.enable-ttl": true };
const OPTIONS = { ...PATIENT, ...NO_DEADLINES, apiVersion: "V2" } as const;

/** A place in the store at which its callers wait for the test. */
class Halt {
  isReached = false;
  lift = (): void => {};
  private readonly lifted = new Promise<void>((resolve) => (this.lift = resolve));

  wait(): Promise<void> {
    this.isReached = true;
    return this.lifted;
  }
}

for (const when of ["before", "after"]) {
  test(`a pass that begins ${when} the watch leaves what its late subscription needs`, async () => {
    const [sweep, subscription] = [new Halt(), new Halt()];
    const { keep, refresh } = RawHistory.prototype;
    mock.method(RawHistory.prototype, "keep", function (this: RawHistory) {
      return subscription.wait().then(() => keep.call(this));
    });
    mock.method(RawHistory.prototype, "refresh", function (this: RawHistory, lossTs?: bigint) {
      return refresh.call(this, lossTs).finally(() => sweep.wait());
    });
    const started = mock.method(TtlChecker.prototype, "start");
    const stamped = mock.method(CausalTs.prototype, "with");
    const { cluster, stop } = await startTxnCluster({ config });
    const checker = started.mock.calls[0]?.this as TtlChecker;
    const reader = (await connect(cluster.pdEndpoints, OPTIONS)).text;
    const writer = (await connect(cluster.pdEndpoints, OPTIONS)).text;
    try {
      await writer.put("k", "1");
      const early = when === "before" ? checker.runOnce() : undefined;
      if (early !== undefined) await eventually("the pass has asked PD", () => sweep.isReached);
      const watch = reader.watch({ initial: true });
      await eventually("the watch has its timestamp", () => subscription.isReached);
      // The next writes must get timestamps above that of the watch.
      const causalTs = stamped.mock.calls[0]?.this as CausalTs;
      await causalTs.refresh();
      await writer.put("k", "2");
      await writer.delete("k");
      sweep.lift();
      await (early ?? checker.runOnce());
      subscription.lift();
      await reader.put("end", "");
      const got = [];
      for await (const change of watch) {
        if (change.key === "end") break;
        got.push(lineOf(change));
      }
      assert.equal(got, ["k=1", "k=2 was 1", "-k was 2"]);
    } finally {
      sweep.lift();
      mock.restoreAll();
      await Promise.all([reader.close(), writer.close()]);
      await stop();
    }
  });
}

for (const hasPass of [true, false]) {
  test(`a first watch from the past ${hasPass ? "is refused after" : "is complete without"} a pass`, async () => {
    const started = mock.method(TtlChecker.prototype, "start");
    const stamped = mock.method(CausalTs.prototype, "with");
    const { cluster, stop } = await startTxnCluster({ config });
    const checker = started.mock.calls[0]?.this as TtlChecker;
    const db = (await connect(cluster.pdEndpoints, OPTIONS)).text;
    const linesSince = async (since: bigint): Promise<string[]> => {
      const lines = [];
      for await (const change of db.watch({ since })) {
        if (change.key === "end") break;
        lines.push(lineOf(change));
      }
      return lines;
    };
    try {
      await db.put("k", "1");
      const causalTs = stamped.mock.calls[0]?.this as CausalTs;
      const since = causalTs.passedTs;
      // It finds nothing to remove, so it costs no watch its past.
      await checker.runOnce();
      await db.put("k", "2");
      await db.delete("k");
      if (hasPass) await checker.runOnce();
      await db.put("later", "3");
      await db.put("end", "");
      const got = await linesSince(since).catch((error: unknown) => error);
      if (hasPass) {
        assert.instance(got, WatchTooOldError);
        assert.equal(await linesSince((got as WatchTooOldError).gcSafePoint), ["later=3"]);
      } else assert.equal(got, ["k=2 was 1", "-k was 2", "later=3"]);
    } finally {
      mock.restoreAll();
      await db.close();
      await stop();
    }
  });
}

test.run();
