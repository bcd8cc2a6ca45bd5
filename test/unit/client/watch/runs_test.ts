/** The runs of a log pass a timeline as its single changes would. */
import * as fc from "fast-check";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MIB } from "../../../../src/base/index.js";
import { runsOf, Timeline } from "../../../../src/client/watch/timeline.js";
import type { FeedChange } from "../../../../src/client/watch/types.js";

const pack = (run: readonly FeedChange[]): Uint8Array => Buffer.concat(run.map(({ key }) => key));

test("each change comes out once at its timestamp, also a deletion and a value that has expired", async () => {
  const drawn = fc.record({
    commitTs: fc.bigInt(1n, 4n),
    expiresTs: fc.bigInt(0n, 5n),
    value: fc.constantFrom(undefined, Uint8Array.of(1)),
  });
  const rest = { name: "", startTs: 0n, previous: undefined, isStanding: false };
  await fc.assert(
    fc.property(fc.array(drawn, { maxLength: 30 }), (all) => {
      const changes = all.map((own, i) => ({ key: Uint8Array.of(i), ...own, ...rest }));
      const timeline = new Timeline(0n, MIB);
      for (const run of runsOf(changes, pack)) timeline.add(run);
      for (let ts = 1n; ts <= 5n; ts++) {
        const found = timeline.release(ts).flatMap(({ value }) => [...(value ?? [-1])]);
        const wanted = pack(changes.filter(({ commitTs }) => commitTs === ts));
        assert.equal(found.sort(), [...wanted].sort());
      }
    }),
  );
});

test.run();
