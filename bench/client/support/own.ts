/** Loads by `rutile/client`, which runs in this process. */
import { connect } from "../../../src/client/index.js";
import type { GoalOptions } from "../../goals/options.js";
import type { Load, Sample, Side } from "../../goals/rows.js";
import { Servers, startBuild } from "../../goals/servers.js";
import { mainThreadUs, onLoaderCore, usageOf } from "../../server/support/processes.js";
import { repeat } from "../repeat.js";

const KEYS_MAX = 10_000;
const FILL_BATCH = 100;
const WORKERS = 64;
const VALUE = Buffer.alloc(100);
const MODES = { V1: [], V2: ["--api-version", "2", "--ttl"] } as const;

type Client = Awaited<ReturnType<typeof connect>>;
type Mode = keyof typeof MODES;
type Operation = (client: Client, key: string) => Promise<unknown>;

interface Server {
  readonly client: Client;
  readonly pid: number | undefined;
  stop(): Promise<unknown>;
}

/** Starts a store that has the keys as raw pairs and, with API V2, also as rows of transactions. */
async function startServer(side: Side, mode: Mode, keys: readonly string[]): Promise<Server> {
  if (side.build === undefined) throw new Error(`rutile/client cannot load ${side.name}`);
  const node = startBuild(side.build, side.name, MODES[mode]);
  const client = await connect((await node.ready()).pd as string);
  for (let from = 0; from < keys.length; from += FILL_BATCH) {
    const batch = keys.slice(from, from + FILL_BATCH);
    await client.batchPut(batch.map((key) => ({ key, value: VALUE })));
    if (mode !== "V2") continue;
    await client.transaction(async (txn) => {
      for (const key of batch) await txn.put(key, VALUE);
    });
  }
  const stop = async (): Promise<void> => {
    await client.close();
    await node.stop();
  };
  return { client, pid: node.child.pid, stop };
}

export class OwnClient {
  private readonly servers = new Servers<Server>();
  private readonly keys: readonly string[];

  constructor(private readonly options: GoalOptions) {
    this.keys = Array.from({ length: Math.min(KEYS_MAX, options.records) }, (_, i) => `key${i}`);
  }

  load(name: string, mode: Mode, operation: Operation): Load {
    return { name, peers: [], measure: (side) => this.measure(side, mode, operation) };
  }

  stop(): Promise<void> {
    return this.servers.stop();
  }

  private async measure(side: Side, mode: Mode, operation: Operation): Promise<Sample> {
    const { keys } = this;
    const { seconds, threads = WORKERS } = this.options;
    const { client, pid } = await this.servers.of(side, mode, () => startServer(side, mode, keys));
    return onLoaderCore(async () => {
      const [serverUs, loopUs, own] = [usageOf(pid).cpuUs, mainThreadUs(pid), process.cpuUsage()];
      const startMs = performance.now();
      const onIndex = (index: number) => operation(client, keys[index % keys.length] as string);
      const done = await repeat(onIndex, threads, 1000 * seconds);
      const { system, user } = process.cpuUsage(own);
      return {
        perSecond: (1000 * done) / (performance.now() - startMs),
        serverUs: (usageOf(pid).cpuUs - serverUs) / done,
        loopUs: (mainThreadUs(pid) - loopUs) / done,
        clientUs: (user + system) / done,
      };
    });
  }
}
