/**
 * Adds and cancels by key in overlapping transactions of each mode, against a model that runs the committed ones in the
 * order of their commits.
 *
 * @variants PLACE=memory,directory,librocksdb,cluster
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { ClientError } from "../../../src/open/index.js";
import { testPrng } from "../../support/seeds.js";
import { gate, HOUR_MS, inEachPlace, reaches, upTo } from "./support.js";

const { each } = inEachPlace();
const MODES = (["snapshot", "serializable", "readCommitted"] as const).flatMap((isolation) =>
  [false, true].map((pessimistic) => ({ isolation, pessimistic })),
);
const KINDS = ["add", "add", "replace", "cancel"] as const;
const key = "k";

interface Call {
  readonly kind: (typeof KINDS)[number];
  readonly result: string | boolean;
}

/** Returns the id of the job that has the key after `calls`. */
function replay(calls: readonly Call[]): unknown[] {
  const ids = new Set<unknown>();
  let holder: unknown;
  for (const { kind, result } of calls) {
    if (kind === "cancel") assert.is(result, holder !== undefined);
    else if (kind === "add" && holder !== undefined) assert.is(result, holder);
    else assert.not.ok(ids.has(result), "a new job is added");
    holder = kind === "cancel" ? undefined : result;
    ids.add(holder);
  }
  return holder === undefined ? [] : [holder];
}

for (const [number, modes] of [...MODES.map((mode) => [mode]), MODES].entries()) {
  each(`calls go by the job that has the key at their commit: ${JSON.stringify(modes)}`, async (db) => {
    const [queue, prng] = [db.text.queue(["model", number]), testPrng(number)];
    const commits: { readonly ts: bigint; readonly calls: Call[] }[] = [];
    const transact = async (caller: number): Promise<void> => {
      const txn = await db.begin(prng.pick(modes));
      try {
        // Its snapshot ages.
        for (const _ of upTo(prng.below(12))) await db.get("any");
        await txn.put(["caller", caller], "");
        const calls: Call[] = [];
        for (const kind of upTo(1 + prng.below(2)).map(() => prng.pick(KINDS))) {
          const options = {
            key,
            txn,
            replace: kind === "replace",
            delayMs: prng.pick([0, HOUR_MS]),
          };
          calls.push({
            kind,
            result: await (kind === "cancel" ? queue.cancel({ key }, { txn }) : queue.add("", options)),
          });
        }
        commits.push({ ts: (await txn.commit()) as bigint, calls });
      } catch (error) {
        await txn.rollback();
        assert.match((error as ClientError).code, /WriteConflict|LockTimeout/);
      }
    };
    while (commits.length < 24) await Promise.all(upTo(4).map(transact));
    const expected = replay(commits.sort((a, b) => Number(a.ts - b.ts)).flatMap(({ calls }) => calls));
    const left = [...(await queue.list({ state: "waiting" })), ...(await queue.list({ state: "delayed" }))];
    assert.equal(
      left.map(({ id }) => id),
      expected,
    );
  });
}

each("a job that begins or ends after the snapshot counts as running or as gone", async (db) => {
  for (const [number, mode] of MODES.entries()) {
    const queue = db.text.queue(["moves", number]);
    const id = await queue.add("old", { key });
    const { open, opened } = gate();
    const seen: string[] = [];
    await db.transaction(async (txn) => {
      queue.work(({ value }) => seen.push(value) && opened);
      await reaches(queue, { active: 1 });
      assert.equal([await queue.cancel(id, { txn }), await queue.cancel({ key }, { txn })], [false, false]);
    }, mode);
    await db.transaction(async (txn) => {
      open();
      await reaches(queue);
      await queue.add("new", { key, txn });
    }, mode);
    await reaches(queue);
    assert.equal(seen, ["old", "new"], JSON.stringify(mode));
  }
});

test.run();
