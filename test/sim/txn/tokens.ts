/**
 * The calls of transactions that the other workloads do not make: transaction(), insert, delete,
 * getForUpdate, batchGet, scans and snapshots. Tokens move between slots, so every snapshot must show
 * each token exactly once. The values are too long to lie beside their versions in the write CF.
 */

import type { Prng } from "../../../src/base/index.js";
import type { TextForm } from "../../../src/client/coding.js";
import { ClientError } from "../../../src/client/errors.js";
import type { Client } from "../../../src/client/index.js";
import type { KeyReads } from "../../../src/client/txn/key_reads.js";
import type { Transaction } from "../../../src/client/txn/transaction.js";
import { CheckFailed } from "../cluster/view.js";
import type { OpenSnapshots } from "./gc.js";
import { SLOT_PREFIX, SLOTS } from "./keys.js";

const TOKENS = ["ant", "bee", "cat"].map((name) => name.padEnd(300, "."));

/** The value of each slot; undefined: it is free. */
type Slots = readonly (string | undefined)[];

export class Tokens {
  /** Whether the transaction that put the tokens into their first slots was acknowledged. */
  private arePlaced = false;
  private readonly wrongViews: string[] = [];

  constructor(
    private readonly prng: Prng,
    private readonly snapshots: OpenSnapshots,
  ) {}

  /** Moves a token or looks at all. Resolves with whether that has succeeded. */
  anything(client: Client): Promise<boolean> {
    return this.prng.ratio(2, 3) ? this.move(client) : this.look(client);
  }

  look(client: Client): Promise<boolean> {
    return this.attempt(async () => {
      const mustExist = this.arePlaced;
      const snapshot = await client.snapshot(await client.timestamp());
      try {
        this.judge(await this.read(snapshot.text), mustExist, `the snapshot at ${snapshot.ts}`);
      } finally {
        snapshot.close();
      }
    });
  }

  check(): void {
    const [wrong] = this.wrongViews;
    if (wrong !== undefined) throw new CheckFailed("tokens", wrong);
  }

  private move(client: Client): Promise<boolean> {
    const { prng } = this;
    const [pessimistic, asyncCommit, onePc] = [prng.ratio(1, 2), prng.ratio(1, 2), prng.ratio(1, 2)];
    return this.attempt(async () => {
      const mustExist = this.arePlaced;
      const options = { isolation: "snapshot", pessimistic, asyncCommit, onePc, retry: 1 } as const;
      await client.transaction(({ text }) => this.moveIn(text, mustExist), options);
      this.arePlaced = true;
    });
  }

  private async moveIn(txn: Transaction<TextForm>, mustExist: boolean): Promise<void> {
    const { prng } = this;
    const who = `transaction ${txn.startTs}`;
    const slots = await this.read(txn);
    this.judge(slots, mustExist, who);
    if (slots.every((token) => token === undefined)) {
      // The mark lets only one transaction place them, wherever they have moved since.
      await txn.insert(`${SLOT_PREFIX}~placed`, "yes");
      for (const [i, token] of TOKENS.entries()) await txn.insert(SLOTS[i] as string, token);
      return;
    }
    const from = prng.pick(SLOTS.filter((_, i) => slots[i] !== undefined));
    // The slot may be taken: then insert must refuse.
    const to = prng.pick(SLOTS.filter((slot) => slot !== from));
    const token = await txn.getForUpdate(from);
    if (token === undefined) return;
    await txn.delete(from);
    await txn.insert(to, token);
    // A pessimistic transaction has moved the newest token, which its snapshot may show elsewhere.
    const isFree = slots[SLOTS.indexOf(to)] === undefined;
    if (!txn.isPessimistic && isFree) this.judge(await this.read(txn), true, `${who}, with its writes,`);
  }

  /** Reads all slots, by one of the calls that can. */
  private async read(view: KeyReads<TextForm>): Promise<Slots> {
    const { prng } = this;
    const how = prng.pick(["batchGet", "scan", "reverseScan"] as const);
    if (how === "batchGet") return view.batchGet(SLOTS);
    const range = { start: SLOT_PREFIX, end: `${SLOT_PREFIX}~`, pageSize: prng.pick([1, 2, 256]) };
    const found = new Map<string, string>();
    for await (const { key, value } of view[how](range)) found.set(key, value);
    return SLOTS.map((slot) => found.get(slot));
  }

  private judge(slots: Slots, mustExist: boolean, who: string): void {
    const tokens = slots.filter((token) => token !== undefined).sort();
    if (tokens.join() === TOKENS.join() || (tokens.length === 0 && !mustExist)) return;
    this.wrongViews.push(`${who} sees ${slots.map((token) => token?.slice(0, 3) ?? "-")}`);
  }

  private async attempt(work: () => Promise<void>): Promise<boolean> {
    try {
      await this.snapshots.during(work);
      return true;
    } catch (error) {
      if (error instanceof ClientError) return false;
      throw error;
    }
  }
}
