/** The items of pages come as a plain generator gives them, whatever the caller does. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Prng } from "../../../src/base/index.js";
import { itemsOfPages } from "../../../src/client/pairs/page_items.js";
import { seedOf } from "../../support/seeds.js";

async function* plainItems(begin: Parameters<typeof itemsOfPages<number, number>>[0]) {
  const { convert, pages } = begin();
  for await (const page of pages) for (const item of page) yield convert(item);
}

const plain: typeof itemsOfPages<number, number> = (begin) => {
  const items = plainItems(begin);
  const toArray = async () => {
    const all = [];
    for await (const item of items) all.push(item);
    return all;
  };
  return Object.assign(items, { toArray });
};

async function history(make: typeof plain, seed: number): Promise<unknown> {
  const prng = new Prng(BigInt(seed));
  const bad = prng.pick([0, 1, 2, 5, 6]);
  let ends = 0;
  async function* pages(): AsyncGenerator<number[]> {
    try {
      yield* [[1, 2, 3], [], [4], [5, 6, 7]];
    } finally {
      ends++;
    }
  }
  const convert = (item: number): number => {
    if (item === bad) throw new Error("bad");
    return -item;
  };
  const items = make(() => ({ pages: pages(), convert }));
  const steps = [
    () => items.return(),
    () => items.throw(new Error("thrown")),
    ...Array.from({ length: 12 }, () => () => items.next()),
  ];
  const results: Promise<unknown>[] = [];
  for (let i = 0; i < seed % 11; i++) {
    results.push(prng.pick(steps)().catch(String));
    if (prng.pick([true, true, false])) await prng.pick(results.slice(-2));
  }
  return [await Promise.all(results), await items.toArray().catch(String), ends];
}

test("calls that overlap, end early or fail", async () => {
  const first = Number(seedOf(1));
  for (let seed = first; seed < first + 300; seed++) {
    assert.equal(await history(itemsOfPages, seed), await history(plain, seed), `SEED=${seed}`);
  }
});

test.run();
