/** Callers that share one client and want the same keys at once. Their first attempts are fit for a lane. */
import type { Prng } from "../../../src/base/index.js";
import type { TextForm } from "../../../src/client/coding.js";
import { ClientError } from "../../../src/client/errors.js";
import type { Client } from "../../../src/client/index.js";
import { CommitUndeterminedError, KeyExistsError } from "../../../src/client/txn/errors.js";
import { innerOf, type Transaction } from "../../../src/client/txn/transaction.js";
import type { SimHost } from "../machine/host.js";
import { pause } from "../txn/frail_steps.js";
import { type Attempt, EXPIRING_KEY, HOT_KEYS, READ_KEYS, RIDE_KEYS, type Ride, SLOT_KEY } from "./history.js";

/** What a function does besides reading and writing a hot key. From "only reads" on, it does so only in a retry. */
const HABITS = [
  "nothing",
  "writes a read key",
  "inserts",
  "deletes",
  "sets a TTL",
  "only reads",
  "throws",
  "is slow",
  "asks for startTs",
  "is aborted",
  "times out",
] as const;
type Habit = (typeof HABITS)[number];

const COMMON_HABITS: readonly Habit[] = ["nothing", "inserts"];

const RETRIES = 5;
const HASTE_MAX_MS = 300;
/** Such a value does not lie beside its version in the write CF. */
const LONG_VALUE = 300;
const OWN_ERROR = new Error("the function throws");

export interface CrowdShared {
  readonly rides: Ride[];
  /** How often members have had each habit, and each end. */
  readonly cases: Record<string, number>;
  acknowledgedTs: bigint;
}

export class Crowd {
  constructor(
    private readonly client: Client,
    readonly host: SimHost,
    private readonly prng: Prng,
    private readonly shared: CrowdShared,
  ) {}

  /** Some callers come later, so that they meet a lane that already waits for its locks. */
  async rush(): Promise<void> {
    const { host, prng } = this;
    const calls = Array.from({ length: prng.range(3, 9) }, async () => {
      if (prng.ratio(1, 3)) await pause(host, prng.below(prng.pick([10_000, 100_000])));
      await this.call(prng.pick(prng.ratio(1, 2) ? COMMON_HABITS : HABITS), prng.pick(HOT_KEYS));
    });
    await Promise.all(calls);
  }

  /** Changes a key that the members of other clients only read. */
  disturb(): Promise<void> {
    return this.call("nothing", this.prng.pick(READ_KEYS));
  }

  /** Turns the remaining locks of committed transactions into versions. Resolves with whether it has succeeded. */
  async resolveLocks(): Promise<boolean> {
    try {
      await this.client.transaction(({ text }) => text.lockKeys(RIDE_KEYS), { pessimistic: true });
      return true;
    } catch (error) {
      if (error instanceof ClientError) return false;
      throw error;
    }
  }

  private async call(habit: Habit, key: string): Promise<void> {
    const { prng, shared } = this;
    // Under snapshot isolation, an expiry is no conflict.
    const isSerializable = habit === "sets a TTL" || prng.ratio(3, 4);
    const label = `call ${shared.rides.length} of ${this.host.name} (${habit})`;
    const ride: Ride = { label, isSerializable, floorTs: shared.acknowledgedTs, attempts: [], outcome: "unknown" };
    const number = shared.rides.push(ride) - 1;
    const read = [key, ...READ_KEYS.filter((it) => it !== key && prng.ratio(1, it === READ_KEYS[0] ? 8 : 2))];
    const commitsItself = prng.ratio(1, 2);
    const stop = habit === "is aborted" ? new AbortController() : undefined;
    const work = async (txn: Transaction): Promise<void> => {
      const value = `${number}/${ride.attempts.length}`.padEnd(prng.ratio(1, 8) ? LONG_VALUE : 0, ".");
      const isMember = innerOf(txn).seat !== undefined;
      const attempt: Attempt = { value, isMember, reads: new Map(), writes: new Map() };
      const isRetry = ride.attempts.push(attempt) > 1;
      if (isMember) this.count(habit);
      for (const it of read) attempt.reads.set(it, await txn.text.get(it));
      if (isRetry && habit === "only reads") return;
      attempt.writes.set(key, value);
      await txn.text.put(key, value);
      if (isRetry) await this.deviate(habit, txn, stop);
      // Only a key that the first attempt has read is fetched ahead.
      if (!isRetry && habit === "inserts") attempt.reads.set(SLOT_KEY, await txn.text.get(SLOT_KEY));
      await this.writeMore(habit, txn.text, attempt);
      if (commitsItself) ride.commitTs = await txn.commit();
    };
    const isolation = isSerializable ? "serializable" : "snapshot";
    try {
      await this.client.transaction(work, {
        isolation,
        retry: RETRIES,
        ...(stop ? { signal: stop.signal } : this.haste()),
      });
      ride.outcome = "returned";
      if ((ride.commitTs ?? 0n) > shared.acknowledgedTs) shared.acknowledgedTs = ride.commitTs as bigint;
    } catch (error) {
      ride.outcome = outcomeOf(error);
      const end = error instanceof ClientError ? error.code.slice(error.code.lastIndexOf(":") + 1) : "threw";
      if (ride.attempts.at(-1)?.isMember) this.count(end);
    }
  }

  private async deviate(habit: Habit, txn: Transaction, stop: AbortController | undefined): Promise<void> {
    if (stop && this.prng.ratio(1, 2)) stop.abort();
    else if (stop) this.host.after(this.prng.range(1, 5), () => stop.abort());
    if (habit === "throws") throw OWN_ERROR;
    if (habit === "is slow") await pause(this.host, this.prng.pick([3_000, 20_000, 300_000]));
    if (habit === "times out") await txn.get(`${SLOT_KEY}/absent`, { timeoutMs: 1 });
    if (habit === "asks for startTs") void txn.startTs;
  }

  private async writeMore(habit: Habit, txn: Transaction<TextForm>, { reads, value, writes }: Attempt): Promise<void> {
    if (habit === "writes a read key") {
      const key = READ_KEYS.at(-1) as string;
      writes.set(key, value);
      await txn.put(key, value);
    } else if (habit === "inserts") {
      writes.set(SLOT_KEY, value);
      await txn.insert(SLOT_KEY, value);
    } else if (habit === "deletes") {
      writes.set(SLOT_KEY, undefined);
      await txn.delete(SLOT_KEY);
    } else if (habit === "sets a TTL") {
      reads.set(EXPIRING_KEY, await txn.get(EXPIRING_KEY));
      writes.set(EXPIRING_KEY, value);
      await txn.put(EXPIRING_KEY, value, { ttlSeconds: 1 });
    }
  }

  private haste(): { timeoutMs?: number; signal?: AbortSignal } {
    const { host, prng } = this;
    if (!prng.ratio(1, 4)) return {};
    const ms = prng.range(1, prng.pick([HASTE_MAX_MS / 10, HASTE_MAX_MS]));
    if (prng.ratio(1, 2)) return { timeoutMs: ms };
    const controller = new AbortController();
    host.after(ms, () => controller.abort());
    return { signal: controller.signal };
  }

  private count(name: string): void {
    this.shared.cases[name] = (this.shared.cases[name] ?? 0) + 1;
  }
}

function outcomeOf(error: unknown): Ride["outcome"] {
  if (error === OWN_ERROR) return "threw";
  if (!(error instanceof ClientError)) throw error;
  if (error instanceof KeyExistsError) return "duplicate";
  return error instanceof CommitUndeterminedError ? "unknown" : "failed";
}
