/** What the error of a write tells: its caller, its key, and a call on the client inside its own transaction. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  type BeginOptions,
  type Client,
  ClientError,
  type JsonForm,
  type KeyExistsError,
  type Transaction,
} from "../../../../src/open/index.js";
import { usePlace } from "../../../support/open/places.js";
import { openWithHeldLeases } from "../../../support/open/stepped.js";
import { elsewhere } from "../../../support/txn/elsewhere.js";

type Txn = Transaction<JsonForm>;
const MISTAKE = /on db inside its own transaction/;
const { each, options, target } = usePlace();
let db: Client<JsonForm>;
test.before.each(async () => {
  ({ db } = await openWithHeldLeases(target(), options()));
});
test.after.each(() => db.close());

async function failureOf(call: Promise<unknown>): Promise<ClientError> {
  try {
    await call;
  } catch (error) {
    assert.instance(error, ClientError);
    return error as ClientError;
  }
  throw new Error("the call has succeeded");
}

each("a failed write has its own caller in its stack, and no other", async () => {
  const key = "k".repeat(9000);
  const writes = [
    () => db.put(key, 1),
    () => db.delete(key),
    () => db.batchPut([{ key, value: 1 }]),
    () => db.batchDelete([key]),
    () => db.batch().put(key, 1).write(),
    () => db.increment(key),
    () => db.compareAndSwap(key, undefined, 1),
    () => db.transaction((txn) => txn.put(key, 1)),
    () => db.transaction((txn) => txn.increment(key), { pessimistic: true }),
  ];
  for (const write of writes) {
    const alice = async () => void (await write());
    const bob = async () => void (await write());
    const errors = await Promise.all([failureOf(alice()), failureOf(bob())]);
    const callers = errors.map(({ stack }) => stack?.match(/(?<=async )(alice|bob)/g));
    assert.equal(callers, [["alice"], ["bob"]], `${write}`);
    for (const { code } of errors) assert.is(code, "KV:Storage:KeyTooLarge");
  }
});

each("an error has its key as it was written", async () => {
  for (const key of ["grüße", "a\0b", "&", ["user", 1, 2n], [true], Uint8Array.of(255, 0)]) {
    await db.put(key, 1);
    const error = (await failureOf(db.transaction((txn) => txn.insert(key, 2)))) as KeyExistsError;
    assert.equal(error.userKey, key);
    assert.instance(error.key, Uint8Array);
  }
});

each("a conflict with the function's own call names the mistake", async () => {
  for (const write of [() => db.increment("k"), () => db.transaction((txn) => txn.put("k", 1))]) {
    const work = async (txn: Txn) => {
      await txn.put("k", 0);
      await write();
    };
    const error = await failureOf(db.transaction(work));
    assert.is(error.code, "KV:Storage:WriteConflict");
    assert.match(error.message, MISTAKE);
    assert.match(String(error.stack), MISTAKE);
  }
});

each("a conflict suggests snapshot isolation only if that would prevent it", async () => {
  const work = (changed: string) => async (txn: Txn) => {
    await txn.batchGet(["read", "written"]);
    await txn.put("written", 0);
    await elsewhere(() => db.put(changed, 1));
  };
  const begun = async (changed: string, how: BeginOptions) => {
    const txn = await db.begin(how);
    await work(changed)(txn);
    await txn.commit();
  };
  for (const run of [
    begun,
    (changed: string, how: BeginOptions) => db.transaction(work(changed), { ...how, retry: 0 }),
  ]) {
    for (const how of [{}, { onePc: false }, { pessimistic: true }])
      assert.match((await failureOf(run("read", how))).message, /read it\. .* pass isolation: "snapshot"\.$/);
    assert.not.match((await failureOf(run("written", {}))).message, /snapshot/);
    await run("read", { isolation: "snapshot" });
  }
});

each("a wait for the lock of the own transaction names the mistake", async () => {
  const hasty = { pessimistic: true, lockWaitMs: 0, ttlSeconds: Infinity };
  const nested = async (txn: Txn) => {
    await txn.put("held", 0);
    assert.match((await failureOf(db.put("held", 1, hasty))).message, MISTAKE);
    await db.transaction((inner) => inner.put("held", 1), hasty);
  };
  assert.match((await failureOf(db.transaction(nested, { pessimistic: true }))).message, MISTAKE);
});

each("such a call works if nobody awaits it", async () => {
  const txn = await db.begin({ pessimistic: true });
  await txn.put("k", 100);
  const later = db.increment("k");
  await txn.commit();
  assert.is(await later, 101);
});

each("a call that gives up before the lease of its retry ends names the mistake", async () => {
  const hasty = { lockWaitMs: 0, ttlSeconds: Infinity };
  const calls = [() => db.put("k", 2, hasty), () => elsewhere(() => db.put("k", 1))];
  const error = await failureOf(db.transaction((txn) => txn.put("k", 0).then(calls.pop())));
  assert.is(error.code, "RUTILE:Client:LockTimeout");
  assert.match(error.message, MISTAKE);
  assert.is(await db.get("k"), 1);
});

test.run();
