/**
 * Generated histories against a plain model, which is a Map of records. Two deploys write, records expire, and indexes
 * are built and dropped meanwhile: in one process, where every result is compared, and in several that are killed.
 * @full
 * @timeout 600
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Prng } from "../../../src/base/index.js";
import {
  type Client,
  type ClientError,
  type Collection,
  open,
  type RecordOptions,
  type RecordPage,
} from "../../../src/open/index.js";
import { PATIENT } from "../../support/client/cluster.js";
import { eventually } from "../../support/eventually.js";
import { SMALL } from "../../support/open/owner.js";
import { UserProgram } from "../../support/open/program.js";
import { seedsFrom, testPrng } from "../../support/seeds.js";
import { tmpDirInMemory } from "../../support/tmp.js";
import { audit, inMemory, TXN_MODES } from "./support.js";

type Item = { id: number; name: string | null; group?: number; rank: number };
type Model = Map<number, { readonly item: Item; readonly untilMs: number }>;

const IDS = 12;
const OLD = { name: { on: "name", unique: true } } as const;
const NEW = { ...OLD, group: { on: ["group", "rank"] } } as const;

class History {
  nowMs = Date.UTC(2026, 0, 1);
  model: Model = new Map();

  constructor(readonly prng: Prng) {}

  item(id = this.prng.below(IDS)): Item {
    const { prng } = this;
    return {
      id,
      name: prng.ratio(1, 5) ? null : `n${prng.below(IDS)}`,
      ...(prng.ratio(4, 5) && { group: prng.below(3) }),
      rank: prng.below(4),
    };
  }

  /** Makes one write, and applies it to the model unless the model refuses it too. */
  async write(items: Collection, options: RecordOptions): Promise<void> {
    const { prng } = this;
    const ttlSeconds = prng.pick([undefined, undefined, 1, 3]);
    const untilMs = this.nowMs + 1000 * (ttlSeconds ?? Infinity);
    const [item, next] = [this.item(), new Map(this.model)];
    const old = next.get(item.id);
    const kind = prng.pick(["put", "insert", "update", "delete", "batchPut"] as const);
    const batch = kind === "batchPut" ? [item, this.item(), this.item()] : [item];
    if (kind === "delete") next.delete(item.id);
    else if (kind !== "update") for (const each of batch) next.set(each.id, { item: each, untilMs });
    else if (old)
      next.set(item.id, { item: { ...old.item, rank: item.rank }, untilMs: ttlSeconds ? untilMs : old.untilMs });
    const put = { ...options, ttlSeconds };
    const calls = {
      put: () => items.put(item, put),
      insert: () => items.insert(item, put),
      update: () => items.update(item.id, (it) => ({ ...it, rank: item.rank }), put),
      delete: () => items.delete(item.id, options),
      batchPut: () => items.batchPut(batch, put),
    };
    const names = [...next.values()].flatMap((it) => it.item.name ?? []);
    const results = {
      put: item,
      insert: item,
      update: next.get(item.id)?.item,
      delete: old !== undefined,
      batchPut: undefined,
    };
    const refusal =
      kind === "insert" && old ? "KeyExistsError" : new Set(names).size < names.length && "UniqueIndexError";
    const result = await calls[kind]().catch((error: ClientError) => {
      if (error.name === "WriteConflictError") throw error;
      return error.name;
    });
    assert.equal(result, refusal || results[kind], `${kind} ${JSON.stringify(batch)}`);
    if (!refusal) this.model = next;
  }

  /** Compares a random range of the keys or of an index with the model, by a count, a scan and pages. */
  async read(items: Collection, hasGroups: boolean, options: RecordOptions): Promise<void> {
    const { prng } = this;
    const all = [...this.model.values()].map(({ item }) => item).sort((a, b) => a.id - b.id);
    const [group, from, name] = [prng.below(3), prng.below(3), `n${prng.below(IDS)}`];
    assert.equal(
      await items.index("name").get(name, options),
      all.find((it) => it.name === name),
    );
    const [order, range, wanted] =
      hasGroups && prng.ratio(2, 3)
        ? [
            items.index("group"),
            { equal: [group], start: from },
            all.filter((it) => it.group === group && it.rank >= from).sort((a, b) => a.rank - b.rank),
          ]
        : [items, { end: 4 * from + 4 }, all.filter(({ id }) => id < 4 * from + 4)];
    const reverse = prng.ratio(1, 2);
    if (reverse) wanted.reverse();
    assert.is(await order.count({ ...range, ...options }), wanted.length);
    assert.equal(await order.scan({ ...range, reverse, ...options }).toArray(), wanted);
    const paged: unknown[] = [];
    for (let cursor: string | undefined = ""; cursor !== undefined;) {
      const page: RecordPage<unknown> = await order.page({
        ...range,
        reverse,
        cursor: cursor as string,
        limit: prng.range(1, 4),
        ...options,
      });
      paged.push(...page.records);
      cursor = page.cursor;
    }
    assert.equal(paged, wanted);
  }

  async play(db: Client, steps: number): Promise<void> {
    const { prng } = this;
    const previous: Collection = await db.json.collection("item", { key: "id", indexes: OLD });
    let current: Collection | undefined;
    let deploy: Promise<unknown> | undefined;
    for (let step = 0; step < steps; step++) {
      const [items, hasGroups] = current && prng.ratio(1, 2) ? [current, true] : [previous, false];
      const move = prng.below(20);
      if (move < 8) await this.write(items, {});
      else if (move < 12) await this.read(items, hasGroups, {});
      else if (move < 15) {
        const [before, rollsBack] = [this.model, prng.ratio(1, 4)];
        await db.transaction(async (txn) => {
          this.model = before;
          for (let left = prng.range(1, 5); left > 0; left--) await this.write(items, { txn });
          await this.read(items, hasGroups, { txn });
          if (rollsBack) await txn.rollback();
        }, prng.pick(TXN_MODES));
        if (rollsBack) this.model = before;
      } else if (move < 17) {
        // No step ends near an expiry, where the model would have to know the store's timestamps.
        this.nowMs += 700;
        this.model = new Map([...this.model].filter(([, { untilMs }]) => untilMs > this.nowMs));
      } else if (move === 17) {
        await items.migrate(`step ${step}`, (old) => ({ ...old, rank: 3 - Number(old.rank) }));
        this.model = new Map(
          [...this.model].map(([id, it]) => [id, { ...it, item: { ...it.item, rank: 3 - it.item.rank } }]),
        );
      } else {
        // The next steps run beside the build or the drop, which an abort may leave half done.
        await deploy;
        const stop = new AbortController();
        const build = {
          key: "id",
          indexes: NEW,
          signal: stop.signal,
          onProgress: () => prng.ratio(1, 3) && stop.abort(),
        };
        const drops = prng.ratio(1, 3);
        if (drops) current = undefined;
        deploy = drops
          ? previous.dropIndex("group")
          : db.json.collection("item", build).then(
              (opened) => (current = opened),
              (error: ClientError) => assert.is(error.code, "RUTILE:Client:Aborted"),
            );
      }
      await audit(db, "item");
    }
    await deploy;
  }
}

test("every result in one process is that of the model", async () => {
  for (const seed of seedsFrom(1, 6)) {
    const history = new History(new Prng(BigInt(seed)));
    await inMemory((db) => history.play(db, 200), { ...PATIENT, clock: () => history.nowMs });
  }
});

/**
 * Writes its own records, whose unique values all processes compete for. It prints each write before it begins, and
 * whether it was refused. The new deploy builds its indexes meanwhile, and migrates.
 */
const WRITER = `
  import { writeSync } from "node:fs";
  const { config, first, indexes, isNew, modes, seed } = JSON.parse(args[1]);
  let state = seed;
  const below = (bound) => (state = (state * 48271) % 2147483647) % bound;
  const db = (await open(args[0], config)).json;
  const items = await db.collection("item", { key: "id" });
  if (isNew) db.collection("item", { key: "id", indexes })
    .then((it) => it.migrate("m", (old) => ({ ...old, m: (old.m ?? 0) + 1 })));
  for (;;) {
    const id = first + 300 * below(7);
    const record = { id, name: "n" + below(20), group: below(3), rank: below(1e6), serial: id, expires: !below(4) };
    const item = below(5) === 0 ? null : record;
    const ttlSeconds = record.expires ? 0.05 : undefined;
    const write = (txn) => (item ? items.put(item, { txn, ttlSeconds }) : items.delete(id, { txn }));
    writeSync(1, JSON.stringify([id, item]) + "\\n");
    const mode = { ...modes[below(modes.length)], lockWaitMs: Infinity, retry: Infinity };
    const done = below(2) ? write() : db.transaction(write, mode);
    const isDone = await done.then(() => true, (error) => (error.index === "name" ? false : Promise.reject(error)));
    writeSync(1, isDone + "\\n");
  }`;

test("processes of two deploys are killed while they write, build and migrate", async () => {
  const [prng, dir, RECORDS] = [testPrng(1), tmpDirInMemory(), 2100];
  const config = { ...PATIENT, config: SMALL, shared: true, managedTtlMs: 3000 };
  const indexes = { ...NEW, serial: { on: "serial", unique: true } } as const;
  await using db = await open(dir, config);
  const items = await db.json.collection("item", { key: "id", indexes: OLD });
  const initial = Array.from({ length: RECORDS }, (_, id) => ({ id, group: id % 3, rank: id, serial: id }));
  await items.batchPut(initial);
  /** What each record may be. The write that a kill has interrupted may or may not have happened. */
  const possible = new Map<number, unknown[]>(initial.map((item) => [item.id, [item]]));
  const lives = async (first: number): Promise<void> => {
    for (let life = 0; life < 4; life++) {
      const given = {
        config,
        first,
        indexes,
        isNew: first > 0 && life > 0,
        modes: TXN_MODES,
        seed: prng.range(1, 1e9),
      };
      const [program, lines] = [new UserProgram(WRITER, dir, JSON.stringify(given)), prng.range(20, 120)];
      await eventually("writes", () => program.stderr !== "" || program.stdout.split("\n").length > lines);
      program.child.kill("SIGKILL");
      await program.ended;
      assert.is(program.stderr, "");
      const said = program.stdout
        .split("\n")
        .slice(0, -1)
        .map((line) => JSON.parse(line));
      for (let at = 0; at < said.length; at += 2) {
        const [[id, item], isDone] = [said[at], said[at + 1]];
        const outcomes = item === null || item.expires ? [item ?? undefined, undefined] : [item];
        if (isDone !== false) possible.set(id, [...(isDone ? [] : (possible.get(id) ?? [])), ...outcomes]);
      }
      if (first === 0 && life === 2) await items.dropIndex("group");
    }
  };
  let isOver = false;
  const audits = async (): Promise<void> => {
    while (!isOver) await audit(db, "item");
  };
  await Promise.all([audits(), Promise.all([0, 1, 2].map(lives)).finally(() => (isOver = true))]);
  const final = await db.json.collection("item", { key: "id", indexes });
  await final.migrate("m", (old) => ({ ...old, m: Number(old.m ?? 0) + 1 }));
  assert.equal(await audit(db, "item"), { name: "ready", group: "ready", serial: "ready" });
  const found = await final.batchGet([...possible.keys()]);
  for (const [id, outcomes] of possible) {
    const { m, ...item } = found[id] ?? {};
    const text = found[id] && JSON.stringify(item);
    assert.ok(
      outcomes.some((it) => JSON.stringify(it) === text),
      `${text} of ${JSON.stringify(outcomes)}`,
    );
    // A put after the migration has passed its key has no mark.
    assert.ok(m === 1 || (m === undefined && id % 300 < 3), `${id} was migrated ${m} times`);
  }
});

test.run();
