/** The parsers of the link take any bytes: they read them back as they were written, or refuse them. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Prng, utf8 } from "../../../../src/base/index.js";
import { MalformedWire } from "../../../../src/format/pb/index.js";
import * as link from "../../../../src/rpc/link/index.js";
import { packParts, partsOf } from "../../../../src/rpc/link/parts.js";
import { seedOf } from "../../../support/seeds.js";
import { DIRECT_NAMES, damaged, requestOf } from "../../../support/server/link_calls.js";

const SEED = seedOf(1);
const PARSERS = [
  link.readOf,
  link.pageRequestOf,
  link.writeOf,
  link.checkedWriteOf,
  link.updateOf,
  link.stampRequestOf,
  link.firstPageResponseOf,
  link.writeResponseOf,
  (bytes: Uint8Array) => link.readResponseOf(bytes, 1),
];

const someBytes = (prng: Prng): Uint8Array => new Uint8Array(prng.pick([0, 1, 8, 126, 127, 300])).fill(prng.below(256));

test("a damaged request or answer is read, or refused as malformed", () => {
  const prng = new Prng(BigInt(SEED));
  for (let i = 0; i < 3000; i++) {
    const whole = prng.ratio(1, 2)
      ? requestOf(prng.pick(DIRECT_NAMES), { regionId: 2 }, [utf8("a"), utf8("b")], 5n)
      : packParts(Array.from({ length: prng.below(9) }, () => prng.pick([undefined, someBytes(prng)])));
    const bytes = damaged(whole, prng);
    for (const parse of PARSERS) {
      try {
        parse(bytes);
      } catch (error) {
        assert.instance(error, MalformedWire, `SEED=${SEED} ${bytes.toString("hex")}: ${error}`);
      }
    }
  }
});

test("parts come back as they were, never reach beyond their bytes, and are bounded in number", () => {
  const prng = new Prng(BigInt(SEED));
  for (let i = 0; i < 500; i++) {
    const parts = Array.from({ length: prng.below(6) }, () => prng.pick([undefined, someBytes(prng)]));
    const bytes = packParts(parts);
    assert.equal(partsOf(bytes), parts, `SEED=${SEED}`);
    if (parts.at(-1)?.length) assert.throws(() => partsOf(bytes.subarray(0, -1)), /truncated/);
  }
  assert.is(partsOf(new Uint8Array(1 + 65_536))?.length, 65_536);
  assert.throws(() => partsOf(new Uint8Array(2 + 65_536)), /more than 65536 parts/);
});

test("a damaged batch is refused, or its frames are exactly its bytes", () => {
  const prng = new Prng(BigInt(SEED));
  let refused = 0;
  for (let i = 0; i < 3000; i++) {
    const frames = Array.from({ length: prng.below(4) }, (_, id) => {
      return {
        kind: prng.below(7),
        id,
        label: prng.pick(["", "/link/Read"]),
        body: someBytes(prng),
      };
    });
    const batch = damaged(link.batchOf(frames), prng);
    const read = link.framesOf(batch);
    if (read === undefined) refused++;
    else assert.ok(link.batchOf(read).equals(batch), `SEED=${SEED}`);
  }
  assert.ok(refused > 300 && refused < 2700, `${refused}`);
});

test.run();
