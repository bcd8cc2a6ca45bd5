/** Failed assertions get through the handlers that ignore, retry or translate other errors. */
import { spawnSync } from "node:child_process";
import { status } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  AssertionError,
  fallbackTo,
  type Logger,
  NULL_LOGGER,
  rethrowAssertion,
  utf8,
} from "../../../src/base/index.js";
import { firstWithin, retry } from "../../../src/base/timers/index.js";
import { keyModeOf } from "../../../src/client/key_mode.js";
import type { LockClaim } from "../../../src/client/locks/claim.js";
import { Holder } from "../../../src/client/locks/holder.js";
import type { PdPort } from "../../../src/client/ports.js";
import { StoreCache } from "../../../src/client/region/store_cache.js";
import {
  encodeBytes,
  encodeLock,
  encodeWrite,
  keyAppendTs,
  LOCK_TYPE,
  newLock,
  newWrite,
  txnRecordOf,
  WRITE_TYPE,
} from "../../../src/format/codec/index.js";
import { type RpcContext, rpc } from "../../../src/store/server/rpc.js";

const BUG = new AssertionError("planted");
const FAULT = new Error("the network is down");

const outcomeOf = (promise: Promise<unknown>): Promise<unknown> => promise.catch((error: unknown) => error);
const nextTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve));

function errorLog(): { log: Logger; errors: unknown[] } {
  const errors: unknown[] = [];
  return { errors, log: { ...NULL_LOGGER, error: (_, __, error) => void errors.push(error) } };
}

test("the handlers for promises take every error but an assertion", async () => {
  assert.is(await Promise.reject(FAULT).catch(rethrowAssertion), undefined);
  assert.is(await Promise.reject(FAULT).catch(fallbackTo(7)), 7);
  assert.is(await outcomeOf(Promise.reject(BUG).catch(rethrowAssertion)), BUG);
  assert.is(await outcomeOf(Promise.reject(BUG).catch(fallbackTo(7))), BUG);
});

test("retry does not repeat after an assertion, whatever its caller lets pass", async () => {
  let tries = 0;
  const attempt = () => Promise.reject(++tries === 2 ? BUG : FAULT);
  assert.is(await outcomeOf(retry({ pauseMs: 0, triesMax: 5 }, attempt, () => true)), BUG);
  assert.is(tries, 2);
});

test("firstWithin ends with an assertion, and ends the other questions", async () => {
  const signals: AbortSignal[] = [];
  const ask = (error: Error | undefined, signal: AbortSignal): Promise<never> => {
    signals.push(signal);
    return error === undefined ? new Promise(() => {}) : Promise.reject(error);
  };
  assert.is(await outcomeOf(firstWithin(60_000, [undefined, BUG], ask)), BUG);
  assert.ok(signals.every(({ aborted }) => aborted));
  assert.is(await outcomeOf(firstWithin(60_000, [FAULT, BUG], ask)), BUG);
  assert.is(await firstWithin(60_000, [FAULT, FAULT], ask), undefined);
});

test("raiseAssertion lets its handler finish, and then ends the process", () => {
  const base = new URL("../../../src/base/", import.meta.url);
  const program = `
    import { AssertionError } from "${base}index.js";
    import { raiseAssertion } from "${base}timers/index.js";
    raiseAssertion(new Error("expected"));
    raiseAssertion(new AssertionError("planted"));
    console.log("released");`;
  const flags = ["--input-type=module", "-e", program];
  const { status, stderr, stdout } = spawnSync(process.execPath, flags, { encoding: "utf8" });
  assert.equal([status, stdout], [1, "released\n"]);
  assert.match(stderr, "AssertionError: planted");
});

test("a store answers an assertion in a decoder with INTERNAL, and bad bytes with INVALID_ARGUMENT", async () => {
  const { errors, log } = errorLog();
  const context = { logger: log, storage: {} } as RpcContext;
  const entry = rpc("RawGet", 0, "raw_get", () => ({}));
  const codeOf = async (bytes: Uint8Array): Promise<unknown> =>
    ((await entry.serve(context, bytes, undefined)) as { code: number }).code;
  assert.is(await codeOf(Uint8Array.of(0x0a, 0x7f)), status.INVALID_ARGUMENT);
  assert.equal(errors, []);
  const planted = Object.defineProperty(new Uint8Array(1), "length", {
    get: () => {
      throw BUG;
    },
  });
  assert.is(await codeOf(planted), status.INTERNAL);
  assert.equal(errors, [BUG]);
});

test("a client logs an assertion of its background work as an error, and no other failure", async () => {
  const { errors, log } = errorLog();
  const pd = { getStore: (id: number) => Promise.reject(id === 1 ? FAULT : BUG) };
  const stores = new StoreCache(pd as unknown as PdPort, () => 0, log);
  for (const id of [1, 2]) stores.refresh(id);
  await nextTurn();
  assert.equal(errors, [BUG]);
});

test("a lock whose renewal fails an assertion is lost at once, with that cause", async () => {
  const timers = new Map<() => void, number>();
  const after = (delayMs: number, callback: () => void) => {
    timers.set(callback, delayMs);
    return () => timers.delete(callback);
  };
  let nowMs = 0;
  const failures = [FAULT, BUG];
  const claim = {
    keys: { token: new Uint8Array(1), shown: "lock" },
    time: { nowMs: () => nowMs, random: () => 0.5, after },
    ttlSeconds: 60,
    renew: () => Promise.reject(failures.shift()),
  } as unknown as LockClaim;
  const { signal } = new Holder(claim, { kind: "taken", sentMs: 0, token: 1n }, keyModeOf("V1", "txn", 0));
  while (failures.length > 0) {
    assert.not.ok(signal.aborted);
    const [callback, delayMs] = [...timers].reduce((a, b) => (b[1] < a[1] ? b : a));
    timers.delete(callback);
    nowMs += delayMs;
    callback();
    await nextTurn();
  }
  assert.is(signal.reason.cause, BUG);
  assert.is(timers.size, 0);
});

test("no damaged record trips an assertion in the code that tells records from raw pairs", () => {
  const key = encodeBytes(utf8("key"));
  const put = newWrite({ type: WRITE_TYPE.put, startTs: 5n, shortValue: utf8("v"), expiresTs: 9n });
  const lock = newLock({ ...put, type: LOCK_TYPE.put, primary: key, ttl: 3n });
  for (const [cf, at, record] of [
    ["write", keyAppendTs(key, 7n), encodeWrite(put)],
    ["lock", key, encodeLock(lock)],
  ] as const) {
    assert.ok(txnRecordOf(cf, at, record));
    for (let place = 0; place < record.length; place++)
      for (let byte = 0; byte < 256; byte++) assert.not.throws(() => txnRecordOf(cf, at, record.with(place, byte)));
  }
});

test.run();
