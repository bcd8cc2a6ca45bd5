/** What random seeds run on: Rutile, the relay, a TiDB on them, and a TiDB on its embedded store. */
import { rmSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { type RutileProcess, startRutile } from "../../process/rutile_process.js";
import { tmpDirInMemory } from "../../tmp.js";
import type { SqlClient } from "../client.js";
import type { Laws } from "../relay/laws.js";
import { Relay } from "../relay/relay.js";
import { Tidb } from "../server.js";
import { compareSeed, type Lane, type Pair, type SeedKind } from "./compare.js";

/** Seeds that run at once, so that one computes while another waits. */
const LANES = 3;
/** A single TiDB need not wait for others to learn a schema, and its plans should not follow a timer. */
const CONFIG = 'lease = "0"\nsplit-table = false';
const PERFORMANCE = ['stats-lease = "0"', 'bind-info-lease = "0"'];
/** For so long, new sessions get the global variables that the last one has loaded. */
const GLOBALS_CACHED_MS = 2100;

export interface Difference {
  readonly kind: SeedKind;
  /** Undefined: a law was broken on one of TiDB's own tables. */
  readonly seed: number | undefined;
  readonly text: string;
}

/** What some seeds have found, and what they have run. */
export interface Findings {
  readonly differences: readonly Difference[];
  readonly counts: Readonly<Record<string, number>>;
}

/** Servers slow down with each table, so a long run gets new ones at multiples of this. */
export const SEEDS_PER_RIG = 200;

/** A seed decides this too: each fifth rig has the old collations. */
export const hasNewCollations = (seed: number): boolean => Math.floor(seed / SEEDS_PER_RIG) % 5 !== 4;

export class Rig {
  private opening: Promise<unknown> = Promise.resolve();
  private lanes: Lane[] = [];

  private constructor(
    private readonly node: RutileProcess,
    private readonly laws: Laws,
    private readonly tidb: Tidb,
    private readonly oracle: Tidb,
  ) {}

  /** Runs `use` with new servers, and ends them. */
  static async with<T>(newCollations: boolean, use: (rig: Rig) => Promise<T>): Promise<T> {
    const dataDir = tmpDirInMemory("sql");
    const node = await startRutile({ dataDir });
    const relay = await Relay.start();
    try {
      const options = { newCollations, config: CONFIG, performance: PERFORMANCE };
      const starts = [relay.startTidb(node.ready.pd, options), Tidb.start(options)] as const;
      const rig = new Rig(node, relay.laws, ...(await Promise.all(starts)));
      rig.lanes = await rig.openLanes(LANES);
      return await use(rig);
    } finally {
      await Tidb.killAll();
      await relay.close();
      await node.stop();
      rmSync(dataDir, { recursive: true });
    }
  }

  /** Runs seeds, several at once, and returns what differs between the servers or breaks a law. */
  async run(kind: SeedKind, seeds: Iterator<number>): Promise<Findings> {
    const { lanes, laws } = this;
    const differences: Difference[] = [];
    const runLane = async (place: number): Promise<void> => {
      for (let next = seeds.next(); next.done !== true; next = seeds.next()) {
        const seed = next.value;
        const outcome = await compareSeed(kind, seed, lanes[place] as Lane, laws.tally).catch((error: Error) => {
          const logs = [this.node.output(), this.tidb.log(), this.oracle.log()].join("\n");
          throw new Error(`seed ${seed} of ${kind}: ${error.message}\n${logs}`);
        });
        differences.push(...outcome.differences.map((text) => ({ kind, seed, text })));
        if (outcome.hasHungUp) lanes.splice(place, 1, ...(await this.openLanes(1)));
      }
    };
    await Promise.all(lanes.map((_, place) => runLane(place)));
    for (const { tableId, text } of laws.violations.splice(0)) {
      differences.push({ kind, seed: await this.seedOf(tableId), text });
    }
    return { differences, counts: laws.tally.take() };
  }

  private async seedOf(tableId: number): Promise<number | undefined> {
    const name = await this.lanes[0]?.[2].tidb.value(
      `select table_name from information_schema.tables where tidb_table_id = ${tableId} union ` +
        `select table_name from information_schema.partitions where tidb_partition_id = ${tableId}`,
    );
    const digits = /^(?:tables|queries)_(\d+)$/.exec(name ?? "")?.[1];
    return digits === undefined ? undefined : Number(digits);
  }

  /** A session writes rows in the format that was the global setting when it began. One call runs at a time. */
  private openLanes(count: number): Promise<Lane[]> {
    const lanes = this.opening.then(async () => {
      const [old, current] = [await this.openPairs(count, 1), await this.openPairs(count, 2)];
      return old.map((pair, i) => ({ 1: pair, 2: current[i] as Pair }));
    });
    this.opening = lanes;
    return lanes;
  }

  private async openPairs(count: number, format: number): Promise<Pair[]> {
    for (const server of [this.tidb, this.oracle]) {
      const client = await server.connect();
      await client.run(`set global tidb_row_format_version = ${format}`);
      client.close();
    }
    await sleep(GLOBALS_CACHED_MS);
    const open = async (server: Tidb): Promise<SqlClient> => {
      const client = await server.connect("root", "", "test");
      // Zero dates are values, and a query may show any expression of its groups.
      await client.run("set sql_mode = 'strict_trans_tables'");
      return client;
    };
    const pair = async () => ({ tidb: await open(this.tidb), oracle: await open(this.oracle) });
    return Promise.all(Array.from({ length: count }, pair));
  }
}
