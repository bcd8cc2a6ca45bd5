/**
 * Generated histories against a plain model, which is a Map of records. Two deploys write, records expire, and indexes
 * are built and dropped meanwhile: in one process, where every result is compared, and in several that are killed.
 * @full
 * @timeout 600
 */
import { inspect } from "node:util";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Prng } from "../../../src/base/index.js";
import {
  type Client,
  type ClientError,
  type Collection,
  type IndexOptions,
  open,
  type RecordOptions,
  type RecordPage,
  type RecordReadOptions,
} from "../../../src/open/index.js";
import { PATIENT } from "../../support/client/cluster.js";
import { eventually } from "../../support/eventually.js";
import { SMALL } from "../../support/open/owner.js";
import { UserProgram } from "../../support/open/program.js";
import { seedsFrom, testPrng } from "../../support/seeds.js";
import { tmpDirInMemory } from "../../support/tmp.js";
import { IDS, type Item, type Order, randomRange, valueFor, valuesOf } from "./model_ranges.js";
import { audit, failure, inMemory, TXN_MODES } from "./support.js";

type Model = Map<number, { readonly item: Item; readonly untilMs: number }>;
type Orders = Readonly<Record<string, Order & IndexOptions<Item>>>;

/** A collection as one deploy has opened it. */
interface Deploy {
  readonly items: Collection;
  readonly indexes: Orders;
}

const OLD = { name: { on: ["name"], unique: true } } as const;
const CODE = { on: [{ field: "codes", each: true, fold: true, nulls: true }], unique: true, covering: true } as const;
const ADDED = {
  group: { on: ["group", "rank"] },
  tag: {
    on: [
      { field: "tags", each: true, fold: true },
      { field: "rank", desc: true },
    ],
  },
  queue: {
    on: [{ field: "group", nulls: true, desc: true }, "rank", { field: "tags", each: true, nulls: true, desc: true }],
    covering: true,
  },
} as const;

class History {
  nowMs = Date.UTC(2026, 0, 1);
  model: Model = new Map();

  /** `old` are the indexes that both deploys declare. */
  constructor(
    readonly prng: Prng,
    readonly old: Orders,
  ) {}

  item(id = this.prng.below(IDS)): Item {
    const { prng } = this;
    return {
      id,
      name: prng.ratio(1, 5) ? null : `n${prng.below(IDS)}`,
      ...(prng.ratio(4, 5) && { group: prng.below(3) }),
      rank: prng.below(4),
      tags: Array.from({ length: prng.below(4) }, () => `${valueFor(prng, "tags")}`),
      codes: Array.from({ length: prng.below(3) }, () => `${valueFor(prng, "codes")}`),
    };
  }

  /** Makes one write, and applies it to the model unless the model refuses it too. */
  async write(items: Collection, options: RecordOptions): Promise<void> {
    const { prng } = this;
    const ttlSeconds = prng.pick([undefined, undefined, 1, 3]);
    const untilMs = this.nowMs + 1000 * (ttlSeconds ?? Infinity);
    const [item, next] = [this.item(), new Map(this.model)];
    const old = next.get(item.id);
    const kind = prng.pick([
      "put",
      "insert",
      "update",
      "delete",
      "batchPut",
      "put",
      "batchPut",
      "batchDelete",
    ] as const);
    const batch = kind.startsWith("batch") ? [item, this.item(), this.item()] : [item];
    if (kind === "delete" || kind === "batchDelete") for (const { id } of batch) next.delete(id);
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
      batchDelete: () =>
        items.batchDelete(
          batch.map(({ id }) => id),
          options,
        ),
    };
    const hasDuplicates = [{ field: "name" } as const, ...(this.old.code ? CODE.on : [])].some((field) => {
      const values = [...next.values()].flatMap((it) => valuesOf(it.item, field)).filter((it) => it !== null);
      return new Set(values).size < values.length;
    });
    const results = {
      put: item,
      insert: item,
      update: next.get(item.id)?.item,
      delete: old !== undefined,
      batchPut: undefined,
      batchDelete: this.model.size - next.size,
    };
    const refusal = kind === "insert" && old ? "KeyExistsError" : hasDuplicates && "UniqueIndexError";
    const result = await calls[kind]().catch((error: ClientError) => {
      if (error.name === "WriteConflictError") throw error;
      return error.name;
    });
    assert.equal(result, refusal || results[kind], `${kind} ${JSON.stringify(batch)}`);
    if (!refusal) this.model = next;
  }

  /** Returns the key or an index, a random range of it, and the model's records in that range. */
  select({ indexes, items }: Deploy, model: Model) {
    const name = this.prng.pick(["", ...Object.keys(indexes)]);
    const all = [...model.values()].map(({ item }) => item);
    const { range, wanted } = randomRange(this.prng, indexes[name] ?? { on: ["id"] }, all);
    return { order: name ? items.index(name) : items, range, wanted, text: `${name} ${inspect(range, { depth: 3 })}` };
  }

  async deleteRange(deploy: Deploy, options: RecordOptions): Promise<void> {
    const { order, range, text, wanted } = this.select(deploy, this.model);
    const ids = new Set(wanted.map(({ id }) => id));
    assert.is(await order.deleteRange({ ...range, ...options }), ids.size, text);
    this.model = new Map([...this.model].filter(([id]) => !ids.has(id)));
  }

  /** Compares a random range with the model, by a count, a scan, and pages to its end and back. */
  async read(deploy: Deploy, options: RecordReadOptions, model = this.model): Promise<void> {
    const { prng } = this;
    const name = `n${prng.below(IDS)}`;
    assert.equal(
      await deploy.items.index("name").get(name, options),
      model.values().find(({ item }) => item.name === name)?.item,
    );
    const { order, range, text, wanted } = this.select(deploy, model);
    const { reverse: _, ...counted } = { reverse: false, ...range, ...options };
    const most = prng.pick([1, 3, 1000]);
    assert.is(await order.count({ ...counted, limit: most }), Math.min(most, wanted.length), text);
    assert.equal(await order.scan({ ...range, ...options }).toArray(), wanted, text);
    const limit = prng.range(1, 5);
    const pageAt = async (at: number, cursor: string | undefined): Promise<RecordPage<unknown>> => {
      const page = await order.page({ ...range, cursor, limit, ...options });
      const expected = [wanted.slice(at, at + limit), at > 0, at + limit < wanted.length];
      assert.equal(
        [page.records, page.previous !== undefined, page.cursor !== undefined],
        expected,
        `${at} of ${text}`,
      );
      return page;
    };
    let [at, page] = [0, await pageAt(0, undefined)];
    for (; page.cursor !== undefined; at += limit) page = await pageAt(at + limit, page.cursor);
    for (; page.previous !== undefined; at -= limit) page = await pageAt(at - limit, page.previous);
  }

  async play(db: Client, steps: number): Promise<void> {
    const { old, prng } = this;
    const opened = async (indexes: Orders, more = {}): Promise<Deploy> => ({
      items: await db.json.collection<Record<string, unknown>>("item", { key: "id", indexes, ...more }),
      indexes,
    });
    let previous = await opened(old);
    let current: Deploy | undefined;
    let deploy: Promise<unknown> | undefined;
    for (let step = 0; step < steps; step++) {
      const running = current && prng.ratio(3, 4) ? current : previous;
      const { items } = running;
      const change = (options: RecordOptions) =>
        prng.ratio(1, 12) ? this.deleteRange(running, options) : this.write(items, options);
      const move = prng.below(20);
      if (prng.ratio(1, 150)) {
        await deploy;
        await items.drop();
        await failure(items.put(this.item()), "CollectionMismatch");
        [previous, current, this.model] = [await opened(old), undefined, new Map()];
      } else if (move < 8) await change({});
      else if (move < 11) await this.read(running, {});
      else if (move === 11) {
        using snapshot = await db.snapshot();
        const before = this.model;
        await change({});
        await this.read(running, { snapshot }, before);
      } else if (move < 15) {
        const [before, rollsBack] = [this.model, prng.ratio(1, 4)];
        await db.transaction(async (txn) => {
          this.model = before;
          for (let left = prng.range(1, 5); left > 0; left--) await change({ txn });
          await this.read(running, { txn });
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
        const build = { signal: stop.signal, onProgress: () => prng.ratio(1, 6) && stop.abort() };
        const drops = prng.ratio(1, 3);
        if (drops) current = undefined;
        deploy = drops
          ? previous.items.dropIndex(prng.pick(Object.keys(ADDED)))
          : opened({ ...old, ...ADDED }, build).then(
              (it) => (current = it),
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
    const history = new History(new Prng(BigInt(seed)), seed % 2 ? OLD : { ...OLD, code: CODE });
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
    const lists = { tags: ["a", "A", "b"].slice(below(4)), codes: ["c" + id, "C" + id, "d" + id].slice(below(4)) };
    const group = below(4) || null;
    const record = { id, name: "n" + below(20), group, rank: below(1e6), serial: id, ...lists, expires: !below(4) };
    const item = below(5) === 0 ? null : record;
    const ttlSeconds = record.expires ? 0.05 : undefined;
    const remove = [
      (options) => items.delete(id, options),
      (options) => items.batchDelete([id], options),
      (options) => items.deleteRange({ equal: [{ anyOf: [id, -1] }], ...options }),
    ][below(3)];
    const write = (txn) => (item ? items.put(item, { txn, ttlSeconds }) : remove({ txn }));
    writeSync(1, JSON.stringify([id, item]) + "\\n");
    const mode = { ...modes[below(modes.length)], lockWaitMs: Infinity, retry: Infinity };
    const done = below(2) ? write() : db.transaction(write, mode);
    const isDone = await done.then(() => true, (error) => (error.index === "name" ? false : Promise.reject(error)));
    writeSync(1, isDone + "\\n");
  }`;

test("processes of two deploys are killed while they write, build and migrate", async () => {
  const [prng, dir, RECORDS] = [testPrng(1), tmpDirInMemory(), 2100];
  const config = { ...PATIENT, config: SMALL, shared: true, managedTtlMs: 3000 };
  const indexes = { ...OLD, ...ADDED, code: CODE, serial: { on: "serial", unique: true } } as const;
  await using db = await open(dir, config);
  const items = await db.json.collection("item", { key: "id", indexes: OLD });
  const initial = Array.from({ length: RECORDS }, (_, id) => ({
    id,
    group: id % 3,
    rank: id,
    serial: id,
    tags: id % 9 ? [] : ["a", "b"],
  }));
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
      if (first === 0 && life === 2) await items.dropIndex(prng.pick(Object.keys(ADDED)));
    }
  };
  let isOver = false;
  const audits = async (): Promise<void> => {
    while (!isOver) await audit(db, "item");
  };
  await Promise.all([audits(), Promise.all([0, 1, 2].map(lives)).finally(() => (isOver = true))]);
  const final = await db.json.collection("item", { key: "id", indexes });
  await final.migrate("m", (old) => ({ ...old, m: Number(old.m ?? 0) + 1 }));
  assert.equal(await audit(db, "item"), Object.fromEntries(Object.keys(indexes).map((name) => [name, "ready"])));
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
