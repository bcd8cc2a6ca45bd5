/** The calls of a collection, beside PostgreSQL and better-sqlite3. */
import { open } from "../../src/open/index.js";
import { tmpDir } from "../../test/support/tmp.js";
import { BINDINGS, buildsOf, goalOptions, positive } from "../goals/options.js";
import { type BenchContext, type Report, UsageError } from "../harness.js";
import { hosts, server } from "../network/support/servers.js";
import { figure, medianOf } from "../server/support/loads.js";
import { CALLERS, CALLS, PASSES, Player, together } from "./player.js";
import { collectionSide, postgresSide, type Side, sqliteSide } from "./sides.js";

const PLACES = ["directory", "server", "hosts"] as const;

/** The first pages run for as long as so many rounds, in which the caches fill. */
const FILLING_ROUNDS = 20;

interface Plan {
  readonly calls: readonly string[];
  readonly rounds: number;
  readonly ms: number;
}

function chosen<T extends string>(flag: string, given: string | undefined, all: readonly T[]): readonly T[] {
  const names = given?.split(",") ?? all;
  if (names.every((name) => all.includes(name as T))) return all.filter((name) => names.includes(name));
  throw new UsageError(`--${flag} takes some of ${all.join(",")}, not "${given}"`);
}

async function recordRateOf(pass: () => Promise<number>): Promise<number> {
  const beganMs = performance.now();
  return (1000 * (await pass())) / (performance.now() - beganMs);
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
async function measure(place: string, players: readonly Player[], { calls, ms, rounds }: Plan): Promise<Report[]> {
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
  await row("load", 1, (player) => recordRateOf(() => player.load()));
  for (const { side } of players) await side.settle?.();
  if (calls.includes("page"))
    await row("page, right after the load", 1, (player) => rateOf(() => player.page(), CALLERS, FILLING_ROUNDS * ms));
  for (const call of CALLS.filter((name) => calls.includes(name))) {
    for (const callers of [CALLERS, 1]) {
      const rate = (player: Player): Promise<number> => rateOf(() => player[call](), callers, ms);
      for (const player of players) await rate(player);
      await row(`${call}, ${callers} at a time`, rounds, rate);
    }
  }
  for (const pass of PASSES.filter((name) => calls.includes(name)))
    await row(`${pass}, in records`, 1, (player) => recordRateOf(() => player[pass]()));
  return reports;
}

export async function run(context: BenchContext): Promise<Report[]> {
  const { flags = {}, mode } = context;
  const isSmoke = mode === "smoke";
  const sizes = flags.records?.split(",") ?? (isSmoke ? [400] : flags.quick ? [10_000] : [10_000, 1_000_000]);
  const plan = {
    calls: chosen("calls", flags.calls, [...CALLS, ...PASSES]),
    rounds: positive("rounds", flags.rounds ?? (isSmoke ? 1 : 7)),
    ms: 1000 * positive("seconds", flags.seconds ?? (isSmoke ? 0.01 : 0.5)),
  };
  const [bytes, places] = [
    positive("bytes", flags.bytes ?? 100),
    chosen("rows", flags.rows ?? "directory,server", PLACES),
  ];
  const [chosenBinding = "npm"] = goalOptions({ mode, flags: { binding: flags.binding ?? "npm" } }).bindings;
  const own = { binding: BINDINGS[chosenBinding], build: buildsOf({})[0] as string };
  const reports: Report[] = [];
  for (const records of sizes.map((size) => positive("records", size))) {
    for (const place of places) {
      const served = place === "directory" ? undefined : await (place === "hosts" ? hosts(own, 0) : server(own));
      if (place === "hosts" && served === undefined) continue;
      const sides: Side[] = [];
      try {
        const db = await (served?.target.kind === "rutile"
          ? open(served.target.place, { connectTimeoutMs: 60_000 })
          : open(tmpDir("collection"), { config: { "engine.binding": own.binding } }));
        sides.push(await collectionSide(db, Boolean(flags.covering)));
        const other = flags.alone ? undefined : served ? await postgresSide() : sqliteSide();
        if (other !== undefined) sides.push(other);
        const players = sides.map((side) => new Player(side, records, bytes));
        reports.push(...(await measure(`${place}, ${records} records`, players, plan)));
      } finally {
        for (const side of sides) await side.close();
        await served?.stop();
      }
    }
  }
  return reports;
}
