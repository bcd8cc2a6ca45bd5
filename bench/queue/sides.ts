/** The queues that the bench compares, behind one interface. */
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { fileURLToPath } from "node:url";
import type { Client } from "../../src/open/index.js";
import { freePort } from "../../test/support/free_ports.js";
import { Subprocess } from "../../test/support/process/subprocess.js";
import { tmpDir } from "../../test/support/tmp.js";

const PEERS = fileURLToPath(new URL("../../../../bench/queue/peers/", import.meta.url));
const JOB = { text: "x".repeat(89) };

interface Closable {
  close(): Promise<unknown>;
}

export interface Side extends Closable {
  readonly series: string;
  /** Of its server. */
  readonly pid?: number | undefined;
  /** Writes the value of a job under a plain key, which is the least that a commit costs. */
  put(key: string): Promise<unknown>;
  add(): Promise<unknown>;
  addMany(count: number): Promise<unknown>;
  /** Each `number` has a connection of its own. */
  work(number: number, concurrency: number, handler: () => Promise<void>): Closable;
}

export function rutileSide(series: string, clients: readonly Client[]): Side {
  const queueOf = (number: number) => (clients[number] as Client).json.queue(series);
  const queue = queueOf(0);
  return {
    series,
    put: (key) => (clients[0] as Client).json.put(key, JOB),
    add: () => queue.add(JOB),
    addMany: (count) =>
      (clients[0] as Client).transaction(async (txn) => {
        for (let i = 0; i < count; i++) await queue.add(JOB, { txn });
      }),
    work: (number, concurrency, handler) => queueOf(number).work(handler, { concurrency }),
    close: () => Promise.all(clients.map((client) => client.close())),
  };
}

interface BullMq {
  Queue: new (
    name: string,
    options: object,
  ) => Closable & {
    getBackend(): { readonly client: Promise<{ set(key: string, value: string): Promise<unknown> }> };
    add(name: string, data: object): Promise<unknown>;
    addBulk(jobs: object[]): Promise<unknown>;
  };
  Worker: new (name: string, handler: () => Promise<void>, options: object) => Closable;
}

/** Starts a Redis that syncs every write. Returns no side if it or BullMQ is missing. */
export async function bullSides(): Promise<Side[]> {
  if (!existsSync(`${PEERS}node_modules/bullmq`) || spawnSync("redis-server", ["--version"]).error) {
    console.log(`SKIP BullMQ, needs redis-server and npm install --prefix ${PEERS}`);
    return [];
  }
  const { Queue, Worker } = createRequire(PEERS)("bullmq") as BullMq;
  const connection = { host: "127.0.0.1", port: await freePort() };
  const place = ["--bind", connection.host, "--port", `${connection.port}`, "--dir", tmpDir("redis")];
  const redis = new Subprocess([
    "redis-server",
    ...place,
    "--appendonly",
    "yes",
    "--appendfsync",
    "always",
    "--save",
    "",
  ]);
  await redis.printed("Ready to accept");
  const queue = new Queue("bench", { connection, defaultJobOptions: { removeOnComplete: true } });
  const side: Side = {
    series: "BullMQ",
    pid: redis.child.pid,
    put: async (key) => (await queue.getBackend().client).set(key, JSON.stringify(JOB)),
    add: () => queue.add("job", JOB),
    addMany: (length) => queue.addBulk(Array.from({ length }, () => ({ name: "job", data: JOB }))),
    work: (_, concurrency, handler) => new Worker("bench", handler, { connection, concurrency }),
    close: async () => {
      await queue.close();
      await redis.stop();
    },
  };
  return [side];
}
