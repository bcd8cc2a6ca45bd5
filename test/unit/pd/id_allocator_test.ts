import * as fc from "fast-check";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ID_ALLOC_STEP, IdAllocator } from "../../../src/pd/id/index.js";

const arbitraryStep = fc.record({
  count: fc.integer({ min: 1, max: 2500 }),
  crash: fc.boolean(),
  saveLost: fc.boolean(),
});

test("property: ids are never given twice, whatever is lost in a crash", async () => {
  await fc.assert(
    fc.property(fc.array(arbitraryStep, { maxLength: 50 }), (steps) => {
      let disk = 0;
      let allocator = new IdAllocator(disk);
      let largest = 0;
      for (const { count, crash, saveLost } of steps) {
        let got = allocator.alloc(count);
        if (got.kind === "save") {
          if (crash && saveLost) {
            allocator = new IdAllocator(disk);
            continue;
          }
          disk = got.end;
          allocator.saved(disk);
          got = allocator.alloc(count);
        }
        const last = got.kind === "ok" ? got.last : -1;
        assert.ok(last - count >= largest, "the block is new");
        assert.ok(last <= disk, "given only below the persisted end");
        largest = last;
        if (crash) allocator = new IdAllocator(disk);
      }
    }),
    { numRuns: 200 },
  );
});

test("ids begin at 1; a window is 1,000", () => {
  const allocator = new IdAllocator(0);
  assert.equal(allocator.alloc(1), { kind: "save", end: ID_ALLOC_STEP });
  allocator.saved(1000);
  assert.equal(allocator.alloc(1), { kind: "ok", last: 1 });
  assert.equal(allocator.alloc(10), { kind: "ok", last: 11 });
});

test("the space ends at 2^53 - 1", () => {
  const allocator = new IdAllocator(Number.MAX_SAFE_INTEGER - 5);
  assert.equal(allocator.alloc(2), { kind: "save", end: Number.MAX_SAFE_INTEGER });
  allocator.saved(Number.MAX_SAFE_INTEGER);
  assert.equal(allocator.alloc(5), { kind: "ok", last: Number.MAX_SAFE_INTEGER });
  assert.equal(allocator.alloc(1), { kind: "exhausted" });
});

test.run();
