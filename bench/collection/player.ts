/** The calls that the bench makes of one side, and their checks. */
import { seededU32 } from "../harness.js";
import type { Customer, Side } from "./sides.js";

const STATUSES = ["trial", "active", "late", "gone"];
const PAGE = 20;
/** A count passes about this many entries, and a scan this many records. */
const COUNTED = 1000;
/** A batch of the load has at most so many records and bytes. */
const LOAD = { records: 500, bytes: 1_000_000, callers: 4 };
/** Each kind of deletion takes a tenth of the records, and at most so many. */
const DELETED_MAX = 20_000;
export const CALLERS = 32;

/** They can be repeated. */
export const CALLS = [
  "page",
  "get",
  "getByEmail",
  "batchGet",
  "scan",
  "count",
  "insert",
  "put",
  "update",
  "request",
] as const;
/** Each runs once, in this order, and returns the number of its records. */
export const PASSES = ["buildIndex", "dropIndex", "migrate", "delete", "batchDelete", "deleteRange"] as const;

const emailOf = (id: number): string => `${id}@example.com`;

export const together = (callers: number, loop: () => Promise<void>): Promise<unknown> =>
  Promise.all(Array.from({ length: callers }, loop));

/** A side with its own random numbers, so that all sides get the same calls. */
export class Player {
  private readonly random = seededU32();
  private readonly notes: string;
  private nextId = 0;

  constructor(
    readonly side: Side,
    private readonly records: number,
    notesBytes: number,
  ) {
    // PostgreSQL would compress a repeated letter to nothing.
    this.notes = Array.from({ length: notesBytes }, () => (this.random() % 36).toString(36)).join("");
  }

  async load(): Promise<number> {
    const most = Math.min(LOAD.records, Math.ceil(LOAD.bytes / this.notes.length));
    await together(LOAD.callers, async () => {
      while (this.nextId < this.records) {
        const length = Math.min(most, this.records - this.nextId);
        await this.side.load(Array.from({ length }, () => this.customer(this.nextId++)));
      }
    });
    return this.records;
  }

  async page(): Promise<void> {
    const found = await this.side.page(this.status(), this.random() % (this.records >> 1), PAGE);
    this.expect(found.length === PAGE, "a page is not full");
  }

  async get(): Promise<void> {
    const id = this.loadedId();
    this.expect(Object(await this.side.get(id)).id === id, "a get has missed its record");
  }

  async getByEmail(): Promise<void> {
    const id = this.loadedId();
    this.expect(Object(await this.side.getByEmail(emailOf(id))).id === id, "a unique index has missed its record");
  }

  async batchGet(): Promise<void> {
    const ids = [...new Set(Array.from({ length: PAGE }, () => this.loadedId()))];
    this.expect(
      (await this.side.batchGet(ids)).filter(Boolean).length === ids.length,
      "a batchGet has missed a record",
    );
  }

  async scan(): Promise<void> {
    const limit = Math.min(COUNTED, this.records >> 1);
    this.expect((await this.side.scan(this.loadedId() >> 1, limit)).length === limit, "a scan is short");
  }

  async count(): Promise<void> {
    const width = Math.min(STATUSES.length * COUNTED, this.records >> 1);
    const since = this.random() % (this.records - width);
    this.expect((await this.side.count(this.status(), since, since + width)) > 0, "a count is 0");
  }

  insert(): Promise<unknown> {
    return this.side.insert(this.customer(this.nextId++));
  }

  /** It moves the record in the sorted index. */
  put(): Promise<unknown> {
    return this.side.put(this.customer(this.loadedId()));
  }

  async update(): Promise<void> {
    this.expect(Object(await this.side.update(this.loadedId())).visits > 0, "an update has not counted");
  }

  request(): Promise<unknown> {
    return this.side.request(Array.from({ length: 3 }, () => this.customer(this.nextId++)));
  }

  buildIndex(): Promise<number> {
    return this.side.buildIndex().then(() => this.nextId);
  }

  dropIndex(): Promise<number> {
    return this.side.dropIndex().then(() => this.nextId);
  }

  migrate(): Promise<number> {
    return this.side.migrate().then(() => this.nextId);
  }

  delete(): Promise<number> {
    return this.deleting(0, (ids) =>
      together(CALLERS, async () => {
        while (ids.length > 0) await this.side.delete(ids.pop() as number);
      }),
    );
  }

  batchDelete(): Promise<number> {
    return this.deleting(1, async (ids) => {
      while (ids.length > 0) await this.side.batchDelete(ids.splice(0, PAGE));
    });
  }

  deleteRange(): Promise<number> {
    return this.deleting(2, (ids) => this.side.deleteRange(ids[0] as number, (ids.at(-1) as number) + 1));
  }

  private async deleting(part: number, remove: (ids: number[]) => Promise<unknown>): Promise<number> {
    const length = Math.min(DELETED_MAX, Math.ceil(this.records / 10));
    await remove(Array.from({ length }, (_, i) => part * length + i));
    this.expect((await this.side.get(part * length)) === undefined, "a deleted record is there");
    return length;
  }

  private expect(isRight: boolean, problem: string): void {
    if (!isRight) throw new Error(`${this.side.series}: ${problem}`);
  }

  private loadedId(): number {
    return this.random() % this.records;
  }

  private status(): string {
    return STATUSES[this.random() % STATUSES.length] as string;
  }

  private customer(id: number): Customer {
    const [status, since] = [this.status(), this.random() % this.records];
    return { id, email: emailOf(id), status, since, visits: 0, notes: this.notes };
  }
}
