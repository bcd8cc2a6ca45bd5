/**
 * Shared locks and flashbacks are refused, with the cause, while a member does not understand them.
 * @variants REQUEST_BATCH=on,off
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8 } from "../../../../../src/base/index.js";
import { kvrpcpb } from "../../../../../src/format/pb/index.js";
import { Consent, OLD_PD } from "../../../../support/pd/consenting_pd.js";
import { BatchClient, startServed, unary } from "../../../../support/store/tikv_server.js";

for (const capability of ["shared-lock", "flashback"]) {
  test(`${capability} waits for PD and for every store, then keeps old stores out`, async () => {
    const served = await startServed();
    const { context } = served;
    const client = served.connect();
    const batch = new BatchClient(client);
    const lock = async (op: number): Promise<string> => {
      const times = { startVersion: 100, forUpdateTs: 100, lockTtl: 20_000, waitTimeout: -1 };
      const mutations = [{ op, key: utf8(`k${op}`) }];
      const request = { context, mutations, primaryLock: utf8("p"), ...times };
      const answer = (await batch.call({ PessimisticLock: request }))[0]?.PessimisticLock;
      return answer?.regionError?.serverIsBusy ? "busy" : (answer?.errors[0]?.abort ?? "");
    };
    const use = async (): Promise<string> => {
      if (capability === "shared-lock") return lock(kvrpcpb.Op.SharedPessimisticLock);
      const request = { context, version: 50, startTs: 100 };
      const answer = await unary(client, "KvPrepareFlashbackToVersion", request);
      return answer.regionError?.serverIsBusy ? "busy" : answer.error;
    };
    try {
      const consent = new Consent(served.fixture.pd);
      consent.failure = { kind: "unavailable", message: "no leader" };
      assert.is(await use(), "busy");
      consent.failure = OLD_PD;
      assert.match(await use(), `${capability} is off because PD does not know it`);
      consent.failure = undefined;
      consent.register(4, "oldest");
      assert.match(await use(), `${capability} is off because store 4 runs an older version`);
      const scan = await unary(client, "KvScanLock", { context, maxVersion: 200, limit: 10 });
      assert.equal([scan.regionError, scan.locks], [null, []], "nothing is closed or locked");
      assert.is(await lock(kvrpcpb.Op.PessimisticLock), "");
      consent.register(4, "this");
      assert.is(await use(), "");
      assert.not.ok(consent.register(5, "oldest"));
    } finally {
      await served.stop();
    }
  });
}

test.run();
