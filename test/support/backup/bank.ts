/**
 * A program that transfers money, writes keys that expire and deletes ranges until it is killed. Between
 * these it prints snapshots, one JSON line each.
 *
 *   node bank.js TARGET OPTIONS SEED
 */
import { setTimeout as sleep } from "node:timers/promises";
import { Prng, utf8Decode } from "../../../src/base/index.js";
import { scanWithExpiry } from "../../../src/client/internal.js";
import { type Client, open } from "../../../src/open/index.js";

export interface SeenPair {
  readonly key: string;
  readonly value: string;
  readonly expiresTs: string;
}

export interface SeenSnapshot {
  readonly ts: string;
  /** It was read by then. */
  readonly endTs: string;
  readonly pairs: readonly SeenPair[];
}

export async function snapshotOf(db: Client): Promise<SeenSnapshot> {
  const snapshot = await db.snapshot();
  const pairs: SeenPair[] = [];
  for await (const { expiresTs, key, value } of scanWithExpiry(snapshot, {}, 1000))
    pairs.push({ key: utf8Decode(key), value: utf8Decode(value), expiresTs: `${expiresTs}` });
  snapshot.close();
  return { ts: `${snapshot.ts}`, endTs: `${await db.timestamp()}`, pairs };
}

function step({ text }: Client, prng: Prng): Promise<unknown> {
  const key = (kind: string): string => `${kind}/${prng.below(30)}`;
  // Values above 255 bytes lie in another column family.
  const value = `${prng.nextU32()}`.repeat(prng.pick([0, 1, 1, 40]));
  const draw = prng.below(20);
  if (draw < 3) return text.put(key("session"), value, { ttlSeconds: prng.pick([1, 2, 9000]) });
  if (draw < 4) return text.put(key("session"), value);
  if (draw < 9) return text.batchPut([key("cart"), key("temp")].map((it) => ({ key: it, value })));
  if (draw < 10) return text.deleteRange({ prefix: `cart/${prng.below(3)}` });
  const [from, to, amount] = [key("account"), key("account"), 1 + prng.below(100)];
  // Each change of an account must show, or a test that drops it would find nothing.
  if (from === to) return Promise.resolve();
  return text.transaction(
    async (txn) => {
      await txn.put(from, `${Number((await txn.get(from)) ?? 0) - amount}`);
      await txn.put(to, `${Number((await txn.get(to)) ?? 0) + amount}`);
    },
    { pessimistic: prng.ratio(1, 4), onePc: prng.ratio(1, 2), asyncCommit: prng.ratio(1, 2) },
  );
}

async function run(target: string, options: string, seed: string): Promise<void> {
  const db = await open(target, JSON.parse(options));
  const prng = new Prng(BigInt(seed));
  process.stdin.resume().on("end", () => process.exit());
  const repeat = async (work: () => Promise<unknown>, pauseMs: number): Promise<void> => {
    // A call may fail under a fault. The snapshots show what has become of it.
    for (;;)
      await work()
        .catch(() => {})
        .then(() => sleep(pauseMs));
  };
  await Promise.all([
    repeat(() => step(db, prng), 20),
    repeat(() => step(db, prng), 20),
    repeat(async () => console.log(JSON.stringify(await snapshotOf(db))), 100),
  ]);
}

const [, program = "", target = "", options = "", seed = ""] = process.argv;
if (program.endsWith("bank.js")) await run(target, options, seed);
