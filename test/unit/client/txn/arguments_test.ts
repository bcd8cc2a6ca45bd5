/** What programs without types give to transactions and snapshots is refused by name, before anything is sent. */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { ok } from "../../../../src/base/index.js";
import type { ClientPorts } from "../../../../src/client/connect.js";
import { keyModeOf } from "../../../../src/client/key_mode.js";
import { REAL_TIME } from "../../../../src/client/real_time.js";
import { clientOver } from "../../../support/client/ports.js";

/** Ports that hand out timestamps and lead nowhere else. */
function nowhere(): ClientPorts & { readonly sent: string[] } {
  const sent: string[] = [];
  const refuse = (name: string) => () => {
    sent.push(name);
    return Promise.reject(new Error(`${name} is not expected`));
  };
  const pd = {
    getTimestamps: async () => ok(7n),
    getRegion: refuse("GetRegion"),
    getPrevRegion: refuse("GetPrevRegion"),
    getStore: refuse("GetStore"),
    close: () => {},
  } as unknown as ClientPorts["pd"];
  const rpc = { send: refuse("a request"), close: () => {} } as unknown as ClientPorts["rpc"];
  return { pd, rpc, time: REAL_TIME, mode: keyModeOf("V1", "txn", 0), clusterId: 1n, sent };
}

type Untyped = Record<string, (...args: unknown[]) => Promise<unknown>>;

async function refusalOf(call: () => unknown): Promise<string> {
  try {
    await call();
  } catch (error) {
    const { code, message } = error as { code?: string; message: string };
    assert.is(code, "RUTILE:Client:InvalidArgument", message);
    return message;
  }
  return "it was accepted";
}

type Case = readonly [(to: Untyped) => Promise<unknown> | undefined, RegExp];

const READS: readonly Case[] = [
  [(to) => to.get?.(42), /^the key: given the number 42/],
  [(to) => to.batchGet?.("abc"), /^keys: given the string "abc"/],
  [(to) => to.batchGet?.(["a", {}]), /^keys\[1\]: given an object/],
  [(to) => to.get?.("k", { timeout: 5 }), /did you mean timeoutMs\?/],
  [(to) => (to.scan!({ prefx: "a" }) as unknown as AsyncGenerator).next(), /mean prefix\?/],
  [(to) => (to.reverseScan!({ end: 1 }) as unknown as AsyncGenerator).next(), /^end: given the n/],
];

const WRITES: readonly Case[] = [
  [(to) => to.put?.("k", undefined), /^the value: given undefined/],
  [(to) => to.put?.("k", { a: 1 }), /^the value: given an object/],
  [(to) => to.insert?.("k", 1n), /^the value: given the bigint 1n/],
  [(to) => to.insert?.("k", "\ud83d"), /^the value: .*surrogate/],
  [(to) => to.delete?.(undefined), /^the key: given undefined/],
  [(to) => to.delete?.("k", "now"), /^options: given the string "now"/],
  [(to) => to.lockKeys?.("k"), /^keys: given the string "k"/],
  [(to) => to.lockKeys?.(["k"], { lockWait: 5 }), /did you mean lockWaitMs\?/],
  [(to) => to.getForUpdate?.(null), /^the key: given null/],
  [(to) => to.commit?.({ signal: 5 }), /^signal: given the number 5/],
];

const CLIENT: readonly Case[] = [
  [(to) => to.snapshot?.(5), /^the timestamp: given the number 5, expected a bigint/],
  [(to) => to.snapshot?.(-1n), /^the timestamp: given the bigint -1n/],
  [(to) => to.timestamp?.({ timeoutMS: "5" }), /did you mean timeoutMs\?/],
  [(to) => to.begin?.({ isPessimistic: true }), /did you mean pessimistic\?/],
  [(to) => to.begin?.({ isolation: "repeatable" }), /expected "snapshot".*"readCommitted" or "serializable"/],
  [(to) => to.transaction?.({ pessimistic: true }, () => {}), /^the work: given an object, expected/],
  [(to) => to.transaction?.(() => {}, { retrys: 3 }), /did you mean retry\?/],
];

test("reads, writes and calls of the client", async () => {
  const ports = nowhere();
  const client = clientOver(ports);
  const check = async (to: unknown, cases: readonly Case[]): Promise<void> => {
    for (const [call, expected] of cases) {
      assert.match(await refusalOf(() => call(to as Untyped)), expected, String(call));
    }
  };
  await check(await client.snapshot(), READS);
  for (const pessimistic of [false, true]) {
    const txn = await client.begin({ pessimistic });
    await check(txn, [...READS, ...WRITES]);
    assert.is(txn.state, "active");
  }
  await check(client, CLIENT);
  assert.equal(ports.sent, []);
  await client.close();
});

test("a transaction keeps what it was given when it was called", async () => {
  const client = clientOver(nowhere());
  const txn = await client.begin();
  const [key, value] = [new Uint8Array([0x61]), new Uint8Array([1, 2])];
  const written = txn.put(key, new DataView(value.buffer, 1));
  key[0] = value[1] = 0;
  await written;
  assert.equal(await txn.get("a"), new Uint8Array([2]));
  await client.close();
});

test("options of a client are checked on other ports too", async () => {
  const over = (config: object) => refusalOf(() => clientOver(nowhere(), config));
  assert.match(await over({ txnBytesMx: 5 }), /did you mean txnBytesMax\?/);
  assert.match(await over({ lockWaitMs: "5" }), /^lockWaitMs: given the string "5"/);
});

test.run();
