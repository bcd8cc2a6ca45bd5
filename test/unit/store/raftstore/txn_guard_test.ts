/** When a store takes data of earlier versions for that of open(). */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { concatBytes, fromHex, utf8 } from "../../../../src/base/index.js";
import {
  dataKey,
  encodeWrite,
  keyAppendTs,
  keyFromRaw,
  newWrite,
  STORE_MEMORY_KEY,
  WRITE_TYPE,
} from "../../../../src/format/codec/index.js";
import { MessageType, newMessage } from "../../../../src/store/raft/index.js";
import { enginePort } from "../../../../src/store/raftstore/index.js";
import { StoreMarks } from "../../../../src/store/raftstore/shared/marks.js";
import { TxnGuard } from "../../../../src/store/raftstore/shared/txn_guard.js";
import { memoryEngine } from "../../../support/store/fixture.js";

const meta = (name: string): Uint8Array => concatBytes(utf8("m"), keyFromRaw(utf8(name)), fromHex("0000000000000068"));
const TIDB_KEYS = [meta("DBs"), meta("NextGlobalID"), fromHex("7480000000000000075f728000000000000001")];

async function newStore() {
  const engine = await memoryEngine();
  const port = enginePort(engine, (error) => assert.unreachable(error.message));
  return {
    /** `isAfterOlder`: an earlier version has rewritten the store's memory. */
    async start(isAfterOlder = false): Promise<TxnGuard> {
      if (isAfterOlder) {
        const batch = engine.newWriteBatch();
        batch.delete("raft", STORE_MEMORY_KEY);
        await engine.write(batch, { sync: true });
      }
      await engine.sync();
      return new TxnGuard(port, new StoreMarks(port));
    },
    async commit(...keys: Uint8Array[]): Promise<void> {
      const batch = engine.newWriteBatch();
      const record = encodeWrite(newWrite({ type: WRITE_TYPE.put, startTs: 1n }));
      for (const key of keys) batch.put("write", dataKey(keyAppendTs(keyFromRaw(key), 2n)), record);
      await engine.write(batch, { sync: true });
    },
  };
}

test("after an earlier version, all transactions count except TiDB's", async () => {
  for (const key of ["a", "mDBs", "mail/2027/01/05/0001", "t", "todo/1", "z"]) {
    const store = await newStore();
    await store.commit(...TIDB_KEYS);
    assert.not.ok((await store.start()).holds);
    await store.commit(utf8(key));
    assert.not.ok((await store.start()).holds, key);
    assert.ok((await store.start(true)).holds, key);
    assert.ok((await store.start()).holds, key);
  }
});

for (const type of [MessageType.Append, MessageType.Snapshot]) {
  test(`message ${type} passes the guard on`, async () => {
    const [sender, store] = [await (await newStore()).start(), await newStore()];
    const receiver = await store.start();
    await store.commit(utf8("k"));
    for (const holds of [false, true]) {
      if (holds) sender.raise();
      const message = newMessage(type, 1);
      sender.onSend(message);
      receiver.onReceived(message);
      assert.is(receiver.holds, holds);
    }
  });
}

test.run();
