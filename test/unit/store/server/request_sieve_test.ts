/** The sieve of BatchCommands takes out the requests that are too large, however the bytes are cut. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { tikvpb, toNumber } from "../../../../src/format/pb/index.js";
import { FrameSplitter, frameOf } from "../../../../src/rpc/grpc/index.js";
import { RequestSieve } from "../../../../src/store/server/guard/request_sieve.js";
import { testPrng } from "../../../support/seeds.js";

const RAW_PUT = 15;
const LIMITS = {
  requestBytesMax: 200,
  cmds: new Set([RAW_PUT]),
  requestsMax: 8,
  messageBytesMax: 100_000,
};

type Request = tikvpb.BatchCommandsRequest.IRequest;

const put = (bytes: number): Request => ({ RawPut: { value: Buffer.alloc(bytes, 7) } });
const batchGet = (bytes: number): Request => ({ RawBatchGet: { keys: [Buffer.alloc(bytes, 9)] } });

function frame(requests: Request[], requestIds: number[]): Buffer {
  return frameOf(tikvpb.BatchCommandsRequest.encode({ requests, requestIds }).finish());
}

function sifted(bytes: Buffer, nextSize = (): number => bytes.length) {
  const passed: Buffer[] = [];
  const dropped: number[] = [];
  const failures: string[] = [];
  const sieve = new RequestSieve(LIMITS, {
    pass: (part) => passed.push(part),
    dropped: (_, id) => dropped.push(toNumber(id)),
    failed: (reason) => failures.push(reason),
  });
  for (let at = 0; at < bytes.length;) {
    const end = at + nextSize();
    sieve.push(bytes.subarray(at, end));
    at = end;
  }
  return { passed: Buffer.concat(passed), dropped, failures };
}

test("large puts are dropped with their ids, and all other requests pass with theirs", () => {
  const prng = testPrng(1);
  for (let round = 0; round < 300; round++) {
    const [sent, kept, large]: [Buffer[], Buffer[], number[]] = [[], [], []];
    let id = 1;
    for (let messages = prng.range(1, 5); messages > 0; messages--) {
      const requests = Array.from({ length: prng.range(1, 6) }, () => {
        const [make, bytes] = [prng.pick([put, put, batchGet]), prng.pick([1, 150, 201, 900])];
        return { id: id++ * 1000, request: make(bytes), isLarge: make === put && bytes > 200 };
      });
      const frameWith = (some: typeof requests): Buffer =>
        frame(
          some.map(({ request }) => request),
          some.map((one) => one.id),
        );
      sent.push(frameWith(requests));
      const small = requests.filter(({ isLarge }) => !isLarge);
      if (small.length > 0) kept.push(frameWith(small));
      for (const one of requests) if (one.isLarge) large.push(one.id);
    }
    const most = prng.pick([2, 8, 64, 4096]);
    const { dropped, failures, passed } = sifted(Buffer.concat(sent), () => prng.range(1, most));
    assert.equal([dropped, failures], [large, []]);
    assert.equal(new FrameSplitter().push(passed), kept);
  }
});

test("a long message that is no batch ends the stream, and nothing after it passes", () => {
  const good = frame([put(1)], [1]);
  for (const [bad, reason] of [
    [frameOf(Buffer.alloc(300)), "malformed"],
    [frameOf(Buffer.concat([Buffer.of(0x0a, 0xff, 0x7f), Buffer.alloc(300)])), "malformed"],
    [frame([put(300)], [1, 2]), "mismatch"],
    [frame(Array(9).fill(put(50)), [1]), "tooMany"],
    [frame([put(300)], Array(2000).fill(1)), "tooMany"],
  ] as const) {
    const result = sifted(Buffer.concat([good, bad, good]));
    assert.equal(result, { passed: good, dropped: [], failures: [reason] });
  }
});

test("compressed messages, and those above the limit of messages, are left to grpc-js", () => {
  const compressed = frame([put(300)], [1]).fill(1, 0, 1);
  for (const bytes of [compressed, frame([put(200_000)], [1])]) assert.ok(sifted(bytes).passed.equals(bytes));
});

test.run();
