/** What the tests of collections share: a schema, and a check of the stored keys that uses none of their code. */
import * as assert from "uvu/assert";
import { adoptWrite, scanWithExpiry } from "../../../src/client/internal.js";
import { arrayPrefixRange, decodeArrayKey, encodeArrayKey, type KeyPart } from "../../../src/format/codec/index.js";
import { type Client, type ClientError, type OpenOptions, open, type RecordSchema } from "../../../src/open/index.js";

export interface Customer {
  id: number;
  email?: string | null;
  status: "trial" | "active" | "gone";
  since: string;
  address?: { city: string };
  unit?: string;
}

export type NewCustomer = Omit<Customer, "since"> & { since?: string };

/** It refuses an address without "@", and has a default for `since`. */
export const CUSTOMER: RecordSchema<NewCustomer, Customer> = {
  "~standard": {
    validate(given) {
      const record = given as NewCustomer;
      if (record.email?.includes("@") === false)
        return { issues: [{ message: "no address", path: [{ key: "email" }] }] };
      return { value: { ...record, since: record.since ?? "2026-01-01" } };
    },
  },
};

export const INDEXES = {
  email: { on: "email", unique: true },
  status: { on: ["status", "since"] },
  city: { on: "address.city" },
} as const;

export const customersOf = (db: Client) =>
  db.json.collection("customer", { schema: CUSTOMER, key: "id", indexes: INDEXES });

export const customer = (id: number, more: Partial<Customer> = {}): Customer => ({
  id,
  email: `${id}@x`,
  status: "trial",
  since: "2026-01-01",
  ...more,
});

export const customers = (length: number): Customer[] => Array.from({ length }, (_, id) => customer(id));

export const idsOf = (records: readonly ({ id?: unknown } | undefined)[]): unknown[] => records.map((it) => it?.id);

export async function inMemory(work: (db: Client) => Promise<void>, options: OpenOptions = {}): Promise<void> {
  await using db = await open(":memory:", options);
  await work(db);
}

/** Returns the error of a call, which must have a code that ends with `code`. */
export async function failure<E = ClientError>(call: Promise<unknown>, code: string, ...texts: string[]): Promise<E> {
  const error = await call.then(
    () => assert.unreachable(`no ${code}`),
    (thrown: ClientError) => thrown,
  );
  assert.ok(error?.code?.endsWith(`:${code}`), `${error?.stack}`);
  for (const text of texts) assert.ok(error?.message.includes(text), error?.message);
  return error as E;
}

/** Writes a key as a client with `internalKeys` could. A string is stored as it is, and undefined deletes the key. */
export function bypass(
  db: Client,
  key: readonly KeyPart[] | Uint8Array,
  value: unknown,
  expiresTs = 0n,
): Promise<void> {
  const text = typeof value === "string" || value === undefined ? value : JSON.stringify(value);
  const bytes = value instanceof Uint8Array ? value : text === undefined ? text : Buffer.from(text);
  return db.transaction(async (txn) =>
    adoptWrite(txn, key instanceof Uint8Array ? key : encodeArrayKey(key), bytes, expiresTs),
  );
}

interface StoredIndex {
  readonly name: string;
  readonly on: (string | Field)[];
  readonly unique: boolean;
  readonly covering?: boolean;
  readonly state: string;
}

type Fields = Record<string, unknown>;
type Field = { readonly field: string } & Partial<Readonly<Record<"each" | "fold" | "nulls" | "desc", boolean>>>;

/** Returns the distinct parts that a record has for a field, as docs/reference/formats.md describes them. */
function partsAt(record: unknown, { desc, field, fold, nulls }: Field): { isNull: boolean; part: KeyPart }[] {
  const all = field
    .split(".")
    .reduce((at, step) => at.flatMap((it) => (it as Fields | null | undefined)?.[step]), [record]);
  const folded = (it: unknown) => (fold && typeof it === "string" ? it.toUpperCase().toLowerCase() : it);
  const values = new Set((all.length === 0 ? [null] : all).map((it) => folded(it) ?? null));
  if (!nulls) values.delete(null);
  return [...values].map((value) => {
    const part = (value ?? new Uint8Array(0)) as KeyPart;
    return { isNull: value === null, part: desc ? Uint8Array.from([...encodeArrayKey([part]), 0], (it) => ~it) : part };
  });
}

/**
 * Asserts that in one snapshot of a JSON collection, each ready index has exactly the entries of the records, with
 * their expiries, and that no other index has keys unless it is being built or dropped. Returns the states by name.
 */
export async function audit(db: Client, name = "customer"): Promise<Record<string, string>> {
  using snapshot = await db.snapshot();
  const pairs = [];
  for await (const { expiresTs, key, value } of scanWithExpiry(snapshot, arrayPrefixRange([name]), 4096)) {
    pairs.push({
      parts: decodeArrayKey(key)?.slice(1) ?? [],
      value: JSON.parse(Buffer.from(value).toString()),
      expiresTs,
    });
  }
  const indexes: StoredIndex[] = pairs.find(({ parts }) => parts.length === 0)?.value.indexes ?? [];
  const line = (parts: unknown[], owner: unknown, expiresTs: bigint): string =>
    JSON.stringify([parts, owner, `${expiresTs}`]);
  const wanted = pairs
    .filter(({ parts }) => parts[0] === "#record")
    .flatMap(({ expiresTs, parts: [, ...key], value }) =>
      indexes.flatMap(({ covering, name: index, on, state, unique }) => {
        let rows: ReturnType<typeof partsAt>[] = state === "ready" ? [[]] : [];
        for (const field of on) {
          const column = partsAt(value, typeof field === "string" ? { field } : field);
          rows = rows.flatMap((row) => column.map((it) => [...row, it]));
        }
        return rows.map((row) => {
          const tail = unique && !row.some(({ isNull }) => isNull) ? [] : key;
          return line(["#index", index, ...row.map(({ part }) => part), ...tail], covering ? value : key, expiresTs);
        });
      }),
    );
  const states = Object.fromEntries(indexes.map((index) => [index.name, index.state]));
  const found = pairs
    .filter(({ parts }) => parts[0] === "#index" && (states[`${parts[1]}`] ?? "ready") === "ready")
    .map(({ expiresTs, parts, value }) => line(parts, value, expiresTs));
  const [has, wants] = [new Set(found), new Set(wanted)];
  assert.equal(
    { stale: found.filter((it) => !wants.has(it)), missing: wanted.filter((it) => !has.has(it)) },
    { stale: [], missing: [] },
  );
  return states;
}

export const ALL_READY = { email: "ready", status: "ready", city: "ready" };

/** Every way in which a transaction can read and lock. */
export const TXN_MODES = (["serializable", "snapshot", "readCommitted"] as const).flatMap((isolation) =>
  [false, true].map((pessimistic) => ({ isolation, pessimistic })),
);
