/** The load of the procedures as a program has it: from `open`, with a watch, and no call may fail. */
import * as assert from "uvu/assert";
import { type OpenOptions, open } from "../../../src/open/index.js";
import { eventually } from "../eventually.js";
import { Load, PATIENCE, type TextClient, Writer } from "../procedures/load.js";

const isAdded = (key: string): boolean => !key.endsWith("-changes");

export class Application {
  private readonly puts = new Writer("raw", "app/put/");
  private readonly transactions = new Writer("txn", "app/txn/");
  private readonly load: Load;
  /** The added keys that the watch has seen. */
  private readonly events: string[] = [];

  private constructor(readonly db: TextClient) {
    this.load = new Load(db, "V1 txn", [this.puts, this.transactions]);
  }

  static async start(url: string, options: OpenOptions = {}): Promise<Application> {
    const application = new Application((await open(url, { ...PATIENCE, ...options })).text);
    const { db, events, load, puts } = application;
    const watch = db.watch({ prefix: puts.prefix });
    const follow = async (): Promise<void> => {
      for await (const { key } of watch) if (isAdded(String(key))) events.push(String(key));
    };
    follow().catch((error) => load.errors.push(String(error)));
    await watch.ready;
    load.resume();
    return application;
  }

  /** Resolves once all three kinds of work have made progress. */
  async goesOn(): Promise<void> {
    const [puts, transactions] = [this.puts.added.length + 2, this.transactions.added.length + 2];
    await this.until(
      "the application continues",
      () => this.events.length >= puts && this.transactions.added.length >= transactions,
    );
  }

  /** Stops, and checks that no call has failed, and that each has taken effect once. */
  async finish(): Promise<void> {
    const { added, prefix } = this.puts;
    await this.load.stopAndCheck();
    await this.until("the last event", () => this.events.length >= added.length);
    assert.equal(this.events, added, "the watch");
    const found = await this.db.scan({ prefix }).toArray();
    assert.equal(found.map(({ key }) => String(key)).filter(isAdded), added.toSorted());
    await this.close();
  }

  close(): Promise<void> {
    return this.load.close();
  }

  private until(what: string, condition: () => boolean): Promise<true> {
    return eventually(what, () => {
      assert.equal(this.load.errors, []);
      return condition();
    });
  }
}
