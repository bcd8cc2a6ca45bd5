/** One seed: a random table on TiDB on Rutile and on TiDB's embedded store, and the same statements for both. */
import { Prng } from "../../../../src/base/index.js";
import type { SqlClient } from "../client.js";
import type { Tally } from "../tally.js";
import { type Answer, answerOf, isPanic, isSameAnswer, shown } from "./answers.js";
import { excuseOf, planFaultOf } from "./excuses.js";
import { RandomPaths } from "./paths.js";
import { type Query, RandomQueries } from "./queries.js";
import { randomTable, type Statement, type Table } from "./tables.js";

/** Connections to both servers. */
export interface Pair {
  readonly tidb: SqlClient;
  readonly oracle: SqlClient;
}

/** A pair for each format of rows. */
export type Lane = Readonly<Record<Statement["format"], Pair>>;

/** A seed of "tables" varies the schema and the way to the rows, one of "queries" the expressions. */
export type SeedKind = "tables" | "queries";

export const QUERIES_PER_SEED = 50;
const QUERY_TABLE = { hasExtremes: false, rows: 60, columnsMin: 6 };
/** TiDB stores each bucket of each column by a statement of its own. */
const SMALL_STATISTICS = "2 buckets, 1 topn, 16 cmsketch width, 2 cmsketch depth";
const EMBEDDED_PANICS = "a statement that succeeds on Rutile panics in the embedded store";
const ZONES = ["+00:00", "+00:00", "-08:00", "Asia/Kathmandu", "America/St_Johns", "Europe/Berlin"];

/** Returns the name of a seed's table. */
export const tableNameOf = (kind: SeedKind, seed: number): string => `${kind}_${seed}`;

/** The first number of a Prng depends on the upper half of its seed only. */
const prngOf = (seed: number): Prng => new Prng(BigInt(seed) * 0x1_0000_0001n);

function tableOf(kind: SeedKind, seed: number, prng: Prng): Table {
  const options = kind === "tables" ? { hasExtremes: true, columnsMin: 0 } : QUERY_TABLE;
  return randomTable(prng, tableNameOf(kind, seed), options);
}

/** Returns the statements that make a seed's table. */
export function scriptOf(kind: SeedKind, seed: number): string {
  const { statements } = tableOf(kind, seed, prngOf(seed));
  return statements.map(({ format, sql }) => `${sql}; -- format ${format}`).join("\n");
}

class Comparison {
  readonly differences: string[] = [];
  /** A server may have closed a connection of the lane. */
  hasHungUp = false;
  private readonly prng: Prng;
  private readonly table: Table;
  /** What the session was set to last, which a difference may depend on. */
  private settings = "";

  constructor(
    private readonly kind: SeedKind,
    seed: number,
    private readonly lane: Lane,
    private readonly tally: Tally,
  ) {
    this.prng = prngOf(seed);
    this.table = tableOf(kind, seed, this.prng);
  }

  async run(): Promise<void> {
    const { lane, prng, table, tally } = this;
    await this.set("time_zone = '+00:00'");
    for (const { format, sql } of table.statements) {
      const errno = await this.execute(sql, lane[format]);
      if (errno === 0) continue;
      tally.add(`seeds of ${this.kind} whose table TiDB refuses with error ${errno}`);
      return;
    }
    const lookupSize = prng.ratio(1, 4) ? Math.ceil((table.rows.length + 1) / 2) : 20_000;
    await this.set(
      `time_zone = '${prng.pick(ZONES)}', tidb_index_lookup_size = ${lookupSize}, ` +
        `tidb_opt_distinct_agg_push_down = ${prng.below(2)}`,
    );
    await lane[2].tidb.run(`set tidb_enable_chunk_rpc = ${prng.pick([0, 1, 1])}`);
    if (this.kind === "tables") await this.runPaths();
    else await this.runQueries();
  }

  private async runQueries(): Promise<void> {
    const queries = new RandomQueries(this.prng, this.table);
    for (let i = 0; i < QUERIES_PER_SEED && !this.hasHungUp; i++) {
      await this.read(queries.next());
      this.tally.add("queries");
    }
  }

  private async runPaths(): Promise<void> {
    const { lane, prng, table, tally } = this;
    const paths = new RandomPaths(prng, table);
    for (const query of paths.reads()) {
      await this.read(query);
      tally.add("reads of tables");
      if (this.hasHungUp) return;
    }
    for (const { read, sql } of paths.changes()) {
      const pair = lane[prng.pick(table.statements).format];
      const findsSameRows = await this.read(read);
      if (this.hasHungUp) return;
      // Where the embedded store finds other rows, the two tables would part.
      if (!findsSameRows || (await this.hasFaultyPlan(sql))) continue;
      if ((await this.execute(sql, pair)) === 0) tally.add("changes of tables");
      if (this.hasHungUp) return;
      if (!(await this.read(paths.content(), sql))) break;
    }
    const errno = await this.execute(`admin check table ${table.name}`, lane[2]);
    if (errno !== 0) tally.add(`ADMIN CHECK fails on Rutile with error ${errno}`);
    if (this.hasHungUp) return;
    // The embedded store has no checksums, and samples are random: only the laws check these two.
    if (prng.ratio(1, 8) && !table.isWide) {
      await lane[2].tidb.run(`admin checksum table ${table.name}`);
      await this.execute(`analyze table ${table.name} with ${SMALL_STATISTICS}`, lane[2]);
    }
    tally.add("tables");
    for (const trait of table.traits) tally.add(`tables with ${trait}`);
  }

  private async set(settings: string): Promise<void> {
    this.settings = settings;
    const clients = Object.values(this.lane).flatMap(({ oracle, tidb }) => [tidb, oracle]);
    await Promise.all(clients.map((client) => client.run(`set ${settings}`)));
  }

  private async ask(query: Query, { oracle, tidb }: Pair): Promise<[Answer, Answer]> {
    const answers = await Promise.all([answerOf(tidb, query), answerOf(oracle, query)]);
    this.hasHungUp ||= answers.some(isPanic);
    return answers;
  }

  /** Runs a statement without rows on both servers. Returns the number of the error on Rutile, or 0. */
  private async execute(sql: string, pair: Pair): Promise<number> {
    const [got, known] = await this.ask({ sql, isOrdered: false }, pair);
    if (got.errno === 0 && isPanic(known)) this.tally.add(`TiDB's own: ${EMBEDDED_PANICS}`);
    else if (got.errno !== known.errno) this.note(sql, { got, known });
    else if (isPanic(got)) this.tally.add("statements at which TiDB panics on both stores");
    return got.errno;
  }

  /** Returns whether both servers answer with the same rows. `after`: the statement whose effect it reads. */
  private async read(query: Query, after?: string): Promise<boolean> {
    const { lane, table, tally } = this;
    const [got, known] = await this.ask(query, lane[2]);
    if (isPanic(got) && isPanic(known)) {
      tally.add("queries at which TiDB panics on both stores");
      return false;
    }
    if (isSameAnswer(got, known)) {
      if (got.errno !== 0) tally.add(`queries that fail on both stores with error ${got.errno}`);
      return got.errno === 0;
    }
    if (await this.hasFaultyPlan(query.sql)) return false;
    // TiDB pushes nothing through a limit.
    const from = `from (select * from ${table.name} use index () limit 1000000) ${table.name}`;
    const compute = (sql: string): Promise<Answer> => answerOf(lane[2].oracle, { ...query, sql });
    const own = new RegExp(`from ${table.name}( use index \\([^)]*\\))?`);
    const recompute = (sql: string): Promise<Answer> => compute(sql.replace(own, from));
    const computed = await recompute(query.sql);
    const excuse = await excuseOf({
      ...{ query, got, known, computed, recompute },
      compute: (list) => compute(`select ${list} ${from}`),
    });
    if (excuse !== undefined) tally.add(`TiDB's own: ${excuse}`);
    else this.note(after ? `${after}; ${query.sql}` : query.sql, { got, known, computed });
    return false;
  }

  /** Whether TiDB plans a statement in a way that is wrong on any real store. */
  private async hasFaultyPlan(sql: string): Promise<boolean> {
    const fault = await planFaultOf(this.table, sql, (query) => answerOf(this.lane[2].oracle, query));
    if (fault !== undefined) this.tally.add(`TiDB's own: ${fault}`);
    return fault !== undefined;
  }

  private note(sql: string, { computed, got, known }: Answers): void {
    const lines = [
      `set ${this.settings}; ${sql};`,
      `  on Rutile:   ${shown(got, known)}`,
      `  embedded:    ${shown(known, got)}`,
      ...(computed === undefined ? [] : [`  TiDB itself: ${shown(computed, got)}`]),
    ];
    this.differences.push(lines.join("\n"));
  }
}

type Answers = { readonly got: Answer; readonly known: Answer; readonly computed?: Answer };

/** Runs a seed and returns its differences, other than TiDB's own. Those, and what was run, go to `tally`. */
export async function compareSeed(
  kind: SeedKind,
  seed: number,
  lane: Lane,
  tally: Tally,
): Promise<Pick<Comparison, "differences" | "hasHungUp">> {
  const comparison = new Comparison(kind, seed, lane, tally);
  await comparison.run();
  return comparison;
}
