/** The account of a run's writes. Each has keys of its own, which it sets or raises to 1. */
import { open } from "../../../src/open/index.js";
import { keyOf } from "../../cluster/pd_delay.js";

/** A prime, so that successive calls go to Regions that are far apart, and in the end to all. */
const STRIDE = 7919;
const CONNECT_MS = 20_000;

export class Ledger {
  private readonly isAcknowledged = new Map<string, boolean>();
  private readonly findings: string[] = [];
  private keys = 0;

  constructor(private readonly regions: number) {}

  /** Returns a key that no call has used. */
  newKey(client: string): string {
    const count = this.keys++;
    return Buffer.from(keyOf((count * STRIDE) % this.regions, `/${client}/${count}`)).toString();
  }

  async record(keys: readonly string[], write: Promise<unknown>): Promise<void> {
    for (const key of keys) this.isAcknowledged.set(key, false);
    await write;
    for (const key of keys) this.isAcknowledged.set(key, true);
  }

  note(finding: string): void {
    this.findings.push(finding);
  }

  /** Returns what is lost or doubled, as a new client sees it. */
  async audit(endpoints: readonly string[]): Promise<string[]> {
    const writes = [...this.isAcknowledged];
    const { text } = await open(endpoints, { connectTimeoutMs: CONNECT_MS });
    try {
      const values = await text.batchGet(writes.map(([key]) => key));
      const wrong = writes.flatMap(([key, isAcknowledged], at) => {
        if (values[at] === undefined) return isAcknowledged ? [`${key} is lost`] : [];
        return values[at] === "1" ? [] : [`${key} is written ${values[at]} times`];
      });
      return [...this.findings, ...wrong];
    } finally {
      await text.close();
    }
  }
}
