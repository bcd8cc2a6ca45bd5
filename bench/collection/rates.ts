/** The calls of a collection, beside PostgreSQL and better-sqlite3. */
import { open } from "../../src/open/index.js";
import { ANY_PORTS, Rutile } from "../../test/support/process/rutile.js";
import { tmpDir } from "../../test/support/tmp.js";
import { positive } from "../goals/options.js";
import { type BenchContext, type Report, seededU32 } from "../harness.js";
import { figure, medianOf } from "../server/support/loads.js";
import { type Customer, collectionSide, postgresSide, type Side, sqliteSide } from "./sides.js";

const STATUSES = ["trial", "active", "late", "gone"];
const PAGE = 20;
/** A count passes about this many entries. */
const COUNTED = 1000;
const LOAD = { records: 500, callers: 4 };
const CALLERS = 32;
const CALLS = ["page", "get", "count", "insert", "put", "update"] as const;

const together = (callers: number, loop: () => Promise<void>): Promise<unknown> =>
  Promise.all(Array.from({ length: callers }, loop));

/** A side with its own random numbers, so that all sides get the same calls. */
class Player {
  private readonly random = seededU32();
  private nextId = 0;

  constructor(
    readonly side: Side,
    private readonly records: number,
  ) {}

  /** Returns the records a second. */
  async load(): Promise<number> {
    const beganMs = performance.now();
    await together(LOAD.callers, async () => {
      while (this.nextId < this.records) {
        const length = Math.min(LOAD.records, this.records - this.nextId);
        await this.side.load(Array.from({ length }, () => this.customer(this.nextId++)));
      }
    });
    const rate = (1000 * this.records) / (performance.now() - beganMs);
    await this.side.settle?.();
    return rate;
  }

  async page(): Promise<void> {
    const found = await this.side.page(this.status(), this.random() % (this.records >> 1), PAGE);
    this.expect(found.length === PAGE, "a page is not full");
  }

  async get(): Promise<void> {
    const id = this.loadedId();
    this.expect(Object(await this.side.get(id)).id === id, "a get has missed its record");
  }

  async count(): Promise<void> {
    const width = Math.min(STATUSES.length * COUNTED, this.records >> 1);
    const since = this.random() % (this.records - width);
    this.expect((await this.side.count(this.status(), since, since + width)) > 0, "a count is 0");
  }

  insert(): Promise<unknown> {
    return this.side.insert(this.customer(this.nextId++));
  }

  /** It moves the record in the sorted index. */
  put(): Promise<unknown> {
    return this.side.put(this.customer(this.loadedId()));
  }

  async update(): Promise<void> {
    this.expect(Object(await this.side.update(this.loadedId())).visits > 0, "an update has not counted");
  }

  private expect(isRight: boolean, problem: string): void {
    if (!isRight) throw new Error(`${this.side.series}: ${problem}`);
  }

  private loadedId(): number {
    return this.random() % this.records;
  }

  private status(): string {
    return STATUSES[this.random() % STATUSES.length] as string;
  }

  private customer(id: number): Customer {
    const [status, since] = [this.status(), this.random() % this.records];
    return { id, email: `${id}@example.com`, status, since, visits: 0, notes: "n".repeat(100) };
  }
}

async function rateOf(call: () => Promise<unknown>, callers: number, ms: number): Promise<number> {
  const beganMs = performance.now();
  let calls = 0;
  await together(callers, async () => {
    do {
      await call();
      calls++;
    } while (performance.now() - beganMs < ms);
  });
  return (1000 * calls) / (performance.now() - beganMs);
}

/** The first player is the collection. They take turns, and the first round of each call warms up. */
async function measure(place: string, players: readonly Player[], rounds: number, ms: number): Promise<Report[]> {
  const reports: Report[] = [];
  const row = async (name: string, count: number, rate: (player: Player) => Promise<number>): Promise<void> => {
    const all = players.map((player) => ({ player, rates: [] as number[] }));
    for (let round = 0; round < count; round++)
      for (const { player, rates } of round % 2 === 0 ? all : all.toReversed()) rates.push(await rate(player));
    const [own, peer] = all;
    if (own && peer) {
      const ratio = medianOf(own.rates.map((it, round) => it / (peer.rates[round] as number)));
      console.log(`${place}: ${name}: ${ratio.toFixed(2)} of the rate of ${peer.player.side.series}`);
    }
    reports.push(...all.map(({ player, rates }) => figure(`${place}: ${name}`, player.side.series, rates, "-", "1/s")));
  };
  await row("load", 1, (player) => player.load());
  await row("page, right after the load", 1, (player) => rateOf(() => player.page(), CALLERS, rounds * ms));
  for (const call of CALLS) {
    for (const callers of [1, CALLERS]) {
      const rate = (player: Player): Promise<number> => rateOf(() => player[call](), callers, ms);
      for (const player of players) await rate(player);
      await row(`${call}, ${callers} at a time`, rounds, rate);
    }
  }
  return reports;
}

export async function run({ flags = {}, mode }: BenchContext): Promise<Report[]> {
  const isSmoke = mode === "smoke";
  const sizes = flags.records?.split(",") ?? (isSmoke ? [400] : flags.quick ? [10_000] : [10_000, 1_000_000]);
  const [rounds, seconds] = [
    positive("rounds", flags.rounds ?? (isSmoke ? 1 : 7)),
    positive("seconds", flags.seconds ?? (isSmoke ? 0.01 : 0.5)),
  ];
  const reports: Report[] = [];
  for (const records of sizes.map((size) => positive("records", size))) {
    for (const place of ["directory", "server"]) {
      const dir = tmpDir("collection");
      const server = place === "server" ? new Rutile(["start", ...ANY_PORTS, "--data-dir", dir]) : undefined;
      const sides: Side[] = [];
      try {
        const db = await (server
          ? open(`rutile://${(await server.ready()).pd}`, { connectTimeoutMs: 60_000 })
          : open(dir));
        sides.push(await collectionSide(db, Boolean(flags.covering)));
        const other = flags.alone ? undefined : server ? await postgresSide() : sqliteSide();
        if (other !== undefined) sides.push(other);
        const players = sides.map((side) => new Player(side, records));
        reports.push(...(await measure(`${place}, ${records} records`, players, rounds, 1000 * seconds)));
      } finally {
        for (const side of sides) await side.close();
        await server?.stop();
      }
    }
  }
  return reports;
}
