/**
 * A program that makes the single calls of open(), and transactions on the same keys. Each write takes
 * effect once, and not at all if it throws anything but CommitUndetermined.
 */
import { TEXT, type TextForm } from "../../../src/client/coding.js";
import { assembleParts } from "../../../src/client/connect.js";
import type { ClientError } from "../../../src/client/errors.js";
import { TXN_CLIENT_DEFAULTS } from "../../../src/client/options/txn.js";
import { PairOperations } from "../../../src/client/pairs/operations.js";
import { CommitUndeterminedError, isRetryable } from "../../../src/client/txn/errors.js";
import { Transactions } from "../../../src/client/txn/transactions.js";
import { STILL, TWINS } from "./keys.js";
import { IMPATIENT_MS } from "./late_rpc.js";
import { LONG_TTL_SECONDS } from "./model.js";
import { CallsWorker, configOf, type Effect, isFault, type Weighted, type WorkerDeps } from "./worker.js";

/** Longer than an optimistic commit waits for a pessimistic lock. */
const HOLD_MAX_MS = 1_600;
/** Keys that only one worker writes. */
const OWN_KEYS = 4;

export class SingleCalls extends PairOperations<TextForm> {
  constructor(transactions: Transactions) {
    super(transactions.newPairs(), TEXT);
  }
}

export class SingleWorker extends CallsWorker {
  protected readonly kind = "txn";
  private readonly transactions: Transactions;
  /** The keys that were written after an abandoned write, with the values that they must keep. */
  private readonly overwritten = new Map<string, string | undefined>();
  private abandoned = 0;

  constructor(deps: WorkerDeps) {
    // Most clients have the defaults; the others commit in each further way.
    const ways = { onePc: deps.number % 4 !== 3, asyncCommit: deps.number % 5 < 3 };
    const options = { ...TXN_CLIENT_DEFAULTS, pdEndpoints: [], ...configOf(deps), ...ways };
    const transactions = new Transactions(assembleParts(deps.ports, options), options);
    const client = new SingleCalls(transactions);
    super(deps, client);
    this.transactions = transactions;
  }

  protected override ownSteps(): Weighted[] {
    return [
      [2, () => this.transaction()],
      [1, () => this.holdLock(this.someKey(), () => this.pause())],
      [2, () => this.writeUnderLocks()],
      [3, () => this.twins()],
      [1, () => this.expire()],
      [this.deps.options.usesLink ? 3 : 0, () => this.abandon()],
    ];
  }

  protected override effectOf(error: ClientError): Effect | undefined {
    if (error instanceof CommitUndeterminedError) return "unknown";
    const isExpected = isFault(error) || isRetryable(error) || error.code === "RUTILE:Client:LockTimeout";
    return isExpected ? "none" : undefined;
  }

  private transaction(keys = this.someKeys(this.deps.model.registers.all)): Promise<boolean> {
    const { model, prng } = this.deps;
    const writes = keys.map((key) => [key, model.fresh(prng).value] as const);
    const options = { pessimistic: prng.ratio(1, 4), retry: prng.pick([0, 0, 2]) };
    return this.write(writes, () =>
      this.transactions.run(
        TEXT,
        async (txn) => {
          for (const [key, value] of writes) await txn.put(key, value);
        },
        options,
      ),
    );
  }

  /**
   * A lock that goes without a commit refuses one attempt of a write, and lets a late one through.
   * On a busy key another commit would refuse that too. The next such step reads what has become of it.
   */
  private async writeUnderLocks(): Promise<boolean> {
    const { model, number, prng } = this.deps;
    const keys = Array.from({ length: OWN_KEYS }, (_, i) => `l${number}-${i}`);
    const write = (key: string): Promise<boolean> => {
      if (prng.ratio(1, 2)) return this.transaction([key]);
      const { value } = model.fresh(prng);
      const timeoutMs = prng.pick([200, 200, 3_000]);
      return this.write([[key, value]], () => this.plain.put(key, value, { timeoutMs }));
    };
    const results = keys.map(async (key) => {
      await this.get(key);
      let written = Promise.resolve(false);
      await this.holdLock(key, async () => {
        written = write(key);
        await Promise.race([written, this.pause(HOLD_MAX_MS)]);
      });
      return written;
    });
    return (await Promise.all(results)).includes(true);
  }

  /** Gives a put up and writes its key again. Linearizability lets the put come last; a client's order does not. */
  private async abandon(): Promise<boolean> {
    const { model, number, prng } = this.deps;
    const { overwritten, plain } = this;
    const key = `l${number}-abandoned${this.abandoned++}.`;
    await this.attempt(() => plain.put(key, "abandoned", { timeoutMs: IMPATIENT_MS }));
    const [overwrite, value] = prng.pick<[() => Promise<void>, string?]>([
      [() => plain.put(key, "later"), "later"],
      [() => this.transactions.run(TEXT, (txn) => txn.put(key, "later"), {}), "later"],
      [() => plain.delete(key)],
      [() => plain.deleteRange({ prefix: key })],
    ]);
    return this.attempt(async () => {
      await overwrite();
      const expected = new Map(overwritten.set(key, value));
      const found = await plain.batchGet([...expected.keys()]);
      model.expect(`batchGet of ${[...expected.keys()]}`, found, [...expected.values()]);
    });
  }

  private pause(ms = this.deps.prng.below(HOLD_MAX_MS)): Promise<void> {
    return this.deps.ports.time.sleep(ms, []);
  }

  private holdLock(key: string, meanwhile: () => Promise<void>): Promise<boolean> {
    return this.attempt(async () => {
      const txn = await this.transactions.begin(TEXT, { pessimistic: true });
      try {
        await txn.lockKeys([key]);
        await meanwhile();
      } finally {
        await txn.rollback();
      }
    });
  }

  /** A batch is one commit, and a read of several keys is one snapshot. */
  private twins(): Promise<boolean> {
    const { model, prng } = this.deps;
    return this.attempt(async () => {
      if (prng.ratio(1, 2)) {
        const { value } = model.fresh(prng);
        await this.plain.batchPut(TWINS.map((key) => ({ key, value })));
      } else {
        const [first, second] = await this.plain.batchGet(TWINS);
        model.expect(`batchGet of the twin of ${first}`, second, first);
      }
    });
  }

  /** It writes the value again that it has read, which must not bring an overwritten one back. */
  private expire(): Promise<boolean> {
    const { model, prng } = this.deps;
    return this.attempt(async () => {
      await this.plain.expire(this.someKey(), prng.pick([Infinity, LONG_TTL_SECONDS]));
      const key = prng.pick(STILL);
      model.expect(`ttl(${key})`, await this.plain.ttl(key), Infinity);
    });
  }
}
