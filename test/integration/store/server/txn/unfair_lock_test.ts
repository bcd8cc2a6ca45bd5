/** Lock requests as client-go sends them without fair locking, on a key for which our transactions queue. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { utf8, utf8Decode } from "../../../../../src/base/index.js";
import { sleep } from "../../../../../src/base/timers/index.js";
import { fromBigInt, kvrpcpb } from "../../../../../src/format/pb/index.js";
import { besideQueue, HOT_KEY } from "../../../../support/open/hot_counter.js";
import { unary } from "../../../../support/store/tikv_server.js";
import { TxnStage } from "../../../../support/txn/stage.js";

/** Three are usual. The rest are for a machine that stalls. */
const ATTEMPTS_MAX = 20;
const key = utf8(HOT_KEY);

/** Adds 1, with timestamps that are `tripMs` old on arrival. Returns 0 if it has left without a word, or else 1. */
async function addOne(stage: TxnStage, tripMs: number, attempts: number): Promise<number> {
  const startTs = await stage.ts();
  for (let attempt = 0; attempt < attempts; attempt++) {
    const terms = { forUpdateTs: fromBigInt(await stage.ts()), lockTtl: 600_000 };
    await sleep(tripMs);
    const { errors, values } = await unary(stage.rpc, "KvPessimisticLock", {
      context: stage.context,
      mutations: [{ op: kvrpcpb.Op.PessimisticLock, key }],
      primaryLock: key,
      startVersion: fromBigInt(startTs),
      isFirstLock: true,
      returnValues: true,
      ...terms,
    });
    if (errors.length > 0) continue;
    const mutations = [{ key, value: utf8(`${Number(utf8Decode(values[0] as Uint8Array)) + 1}`) }];
    const fields = { mutations, pessimisticActions: [1], ...terms };
    assert.equal((await stage.prewrite(startTs, [HOT_KEY], fields)).errors, []);
    assert.is((await stage.commit(startTs, await stage.ts(), [HOT_KEY])).error, null);
    return 1;
  }
  return 0;
}

test("near and distant clients get the key, and one that leaves does not stop the queue", async () => {
  const stage = await TxnStage.start("");
  const trips = [0, 100, 400];
  await besideQueue(`rutile://${stage.node.ready.pd}`, async () => {
    for (const tripMs of trips) assert.is(await addOne(stage, tripMs, ATTEMPTS_MAX), 1, `${tripMs} ms away`);
    return trips.length + (await addOne(stage, 100, 2));
  }).finally(() => stage.stop());
});

test.run();
