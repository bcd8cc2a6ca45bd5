/** Writes and index pages of a collection, beside the same keys written by hand, PostgreSQL and better-sqlite3. */
import { open } from "../../src/open/index.js";
import { ANY_PORTS, Rutile } from "../../test/support/process/rutile.js";
import { tmpDir } from "../../test/support/tmp.js";
import { positive } from "../goals/options.js";
import { type BenchContext, type Report, seededU32 } from "../harness.js";
import { figure, medianOf } from "../server/support/loads.js";
import { type Customer, collectionSide, postgresSide, recipeSide, type Side, sqliteSide } from "./sides.js";

/** The share of the rates by hand that a collection must reach. */
const GOAL = 0.85;
const STATUSES = ["trial", "active", "late", "gone"];
const PAGE = 20;
const LOADED_AT_ONCE = 1000;

/** A side with its own random numbers, so that all sides get the same calls. */
class Player {
  private readonly random = seededU32();
  private nextId = 0;

  constructor(
    readonly side: Side,
    private readonly records: number,
  ) {}

  async load(): Promise<void> {
    while (this.nextId < this.records) {
      const length = Math.min(LOADED_AT_ONCE, this.records - this.nextId);
      await this.side.load(Array.from({ length }, () => this.customer(this.nextId++)));
    }
  }

  insert(): unknown {
    return this.side.put(this.customer(this.nextId++));
  }

  /** It moves the record in the sorted index. */
  replace(): unknown {
    return this.side.put(this.customer(this.random() % this.records));
  }

  async page(): Promise<void> {
    const found = await this.side.page(this.status(), this.random() % (this.records >> 1), PAGE);
    if (found.length !== PAGE) throw new Error(`${this.side.series}: a page has ${found.length} records`);
  }

  private status(): string {
    return STATUSES[this.random() % STATUSES.length] as string;
  }

  private customer(id: number): Customer {
    return {
      id,
      email: `${id}@example.com`,
      status: this.status(),
      since: this.random() % this.records,
      notes: "n".repeat(100),
    };
  }
}

async function rateOf(call: () => unknown, atOnce: number, ms: number): Promise<number> {
  const beganMs = performance.now();
  let calls = 0;
  const loop = async (): Promise<void> => {
    do {
      await call();
      calls++;
    } while (performance.now() - beganMs < ms);
  };
  await Promise.all(Array.from({ length: atOnce }, loop));
  return (1000 * calls) / (performance.now() - beganMs);
}

/** The first two players are the keys by hand and the collection. They take turns, and the first round warms up. */
async function measure(place: string, players: readonly Player[], rounds: number, ms: number): Promise<Report[]> {
  const reports: Report[] = [];
  for (const player of players) await player.load();
  for (const call of ["page", "insert", "replace"] as const) {
    for (const atOnce of [1, 32]) {
      const all = players.map((player) => ({ player, rates: [] as number[] }));
      for (let round = 0; round <= rounds; round++) {
        for (const { player, rates } of round % 2 === 0 ? all : all.toReversed()) {
          const rate = await rateOf(() => player[call](), atOnce, ms);
          if (round > 0) rates.push(rate);
        }
      }
      const name = `${place}: ${call}, ${atOnce} at a time`;
      const [byHand = [], collection = []] = all.map(({ rates }) => rates);
      const ratio = medianOf(collection.map((rate, round) => rate / (byHand[round] as number)));
      console.log(`${name}: ${GOAL} of the rate by hand: ${ratio >= GOAL ? "yes" : "NO"} (${ratio.toFixed(2)})`);
      reports.push(...all.map(({ player, rates }) => figure(name, player.side.series, rates, "-", "calls/s")));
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
      const [servers, sides]: [Rutile[], Side[]] = [[], []];
      // Each side has a store of its own, so that it does not push the other out of the caches.
      const openDb = async () => {
        if (place === "directory") return open(tmpDir("collection"));
        const server = new Rutile(["start", ...ANY_PORTS, "--data-dir", tmpDir("collection")]);
        servers.push(server);
        return open(`rutile://${(await server.ready()).pd}`, { connectTimeoutMs: 60_000 });
      };
      try {
        for (const start of [recipeSide, collectionSide]) sides.push(await start(openDb));
        const other = flags.alone ? undefined : place === "directory" ? sqliteSide() : await postgresSide();
        if (other !== undefined) sides.push(other);
        const players = sides.map((side) => new Player(side, records));
        reports.push(...(await measure(`${place}, ${records} records`, players, rounds, 1000 * seconds)));
      } finally {
        for (const side of sides) await side.close();
        for (const server of servers) await server.stop();
      }
    }
  }
  return reports;
}
