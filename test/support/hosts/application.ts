/** A program that writes, transacts and watches all the time, and keeps an account of what it was told. */
import { setTimeout as sleep } from "node:timers/promises";
import * as assert from "uvu/assert";
import { errorMessage } from "../../../src/base/index.js";
import { type OpenOptions, open } from "../../../src/open/index.js";
import { eventually } from "../eventually.js";
import { LIMIT_MS } from "../procedures/host.js";
import type { TextClient } from "../procedures/load.js";

const THINK_MS = 40;
export const PATIENCE = {
  timeoutMs: LIMIT_MS,
  retryBudgetMs: LIMIT_MS,
  connectTimeoutMs: LIMIT_MS,
};
const COUNTERS = ["app/left", "app/right"];

export class Application {
  private puts = 0;
  private transactions = 0;
  private readonly events: string[] = [];
  private readonly failures: string[] = [];
  private isOver = false;
  private running: Promise<unknown>[] = [];

  private constructor(readonly db: TextClient) {}

  static async start(url: string, options: OpenOptions = {}): Promise<Application> {
    const application = new Application((await open(url, { ...PATIENCE, ...options })).text);
    await application.begin();
    return application;
  }

  /** Resolves once all three kinds of work have made progress. */
  async goesOn(): Promise<void> {
    const [puts, transactions] = [this.puts + 2, this.transactions + 2];
    await eventually("the application goes on", () => {
      assert.equal(this.failures, []);
      return this.events.length >= puts && this.transactions >= transactions;
    });
  }

  /** Stops, and checks that no call has failed, and that each has taken effect once. */
  async finish(): Promise<void> {
    this.isOver = true;
    await Promise.all(this.running);
    await eventually("the last event", () => this.failures.length > 0 || this.events.length >= this.puts);
    assert.equal(this.failures, []);
    const keys = Array.from({ length: this.puts }, (_, at) => keyAt(at));
    assert.equal(this.events, keys, "the watch");
    const found = await this.db.scan({ prefix: "app/put/" }).toArray();
    assert.equal(
      found.map(({ key }) => key),
      keys,
    );
    assert.equal(
      await this.db.batchGet(COUNTERS),
      COUNTERS.map(() => `${this.transactions}`),
    );
    await this.close();
  }

  async close(): Promise<void> {
    this.isOver = true;
    await this.db.close();
  }

  private async begin(): Promise<void> {
    const { db } = this;
    const watch = db.watch({ prefix: "app/put/" });
    const fail = (error: unknown): void => void this.failures.push(errorMessage(error));
    const follow = async (): Promise<void> => {
      for await (const { key } of watch) this.events.push(String(key));
    };
    follow().catch(fail);
    await watch.ready;
    const repeat = async (step: () => Promise<void>): Promise<void> => {
      for (; !this.isOver; await sleep(THINK_MS)) await step();
    };
    const put = async (): Promise<void> => {
      await db.put(keyAt(this.puts), "1");
      this.puts++;
    };
    const transact = async (): Promise<void> => {
      await db.transaction(async (txn) => {
        for (const key of COUNTERS) await txn.put(key, `${Number((await txn.get(key)) ?? 0) + 1}`);
      });
      this.transactions++;
    };
    this.running = [put, transact].map((step) => repeat(step).catch(fail));
  }
}

function keyAt(index: number): string {
  return `app/put/${`${index}`.padStart(7, "0")}`;
}
