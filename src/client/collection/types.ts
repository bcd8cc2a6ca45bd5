/** The public types of collections. Keys, index names and the arguments of indexes follow from the type of a record. */
import type { Snapshot } from "../txn/snapshot.js";
import type { AnyTransaction } from "../txn/transaction.js";
import type { OperationOptions } from "../types.js";
import type { WatchOptions } from "../watch/arguments.js";
import type { Watch } from "../watch/watch.js";

/** What a schema has found wrong with a record. */
export interface SchemaIssue {
  readonly message: string;
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined;
}

/** The result of a schema's validation. */
export type SchemaResult<R> =
  { readonly value: R; readonly issues?: undefined } | { readonly issues: readonly SchemaIssue[] };

/** A Standard Schema, as zod, valibot and arktype create them. It accepts `In`, and returns the record `R`. */
export interface RecordSchema<In = unknown, R = In> {
  readonly "~standard": {
    readonly validate: (value: unknown) => SchemaResult<R> | Promise<SchemaResult<R>>;
    readonly types?: { readonly input: In; readonly output: R } | undefined;
  };
}

/** What a field of a key or of an index can hold. A Date counts as its ISO string. Bigints need the values view. */
export type FieldValue = string | number | bigint | boolean | Uint8Array | Date;

/** The names that a type declares. An index signature, as of z.looseObject, counts only if there are no others. */
export type FieldNames<R> = keyof { [Name in keyof R as string extends Name ? never : Name]: 0 } extends infer Declared
  ? ([Declared] extends [never] ? keyof R : Declared) & keyof R & string
  : never;

/** The elements of an array or a Set, and any other type as it is. */
export type FieldElement<V> = V extends readonly (infer E)[] | ReadonlySet<infer E> ? E : V;

/**
 * The fields of a record that a key or an index can name, such as "email" and "address.city", up to five deep. With
 * `Each`, they may be or lie in arrays and Sets.
 */
export type FieldPath<R, Each = false, Depth extends unknown[] = []> = Depth["length"] extends 5
  ? never
  : R extends readonly unknown[] | ReadonlyMap<unknown, unknown> | ReadonlySet<unknown>
    ? never
    : R extends object
      ? {
          [Name in FieldNames<R>]: PathsThrough<Name, Each extends true ? FieldElement<R[Name]> : R[Name], Each, Depth>;
        }[FieldNames<R>]
      : never;

/** The paths that begin with one field, which has the type `V`. */
export type PathsThrough<Name extends string, V, Each, Depth extends unknown[]> = unknown extends V
  ? Name | `${Name}.${string}`
  : V extends FieldValue
    ? Name
    : `${Name}.${FieldPath<V, Each, [...Depth, Name]>}`;

/** One field, or several in the order in which they sort. */
export type FieldList<R> = FieldPath<R> | readonly [FieldPath<R>, ...FieldPath<R>[]];

/** A field of an index, with options. */
export interface FieldOptions<T = string> {
  /** Its name, such as "tags" or "address.city". */
  readonly field: T;
  /**
   * Gives a record an entry for each distinct element of the arrays or Sets on the path. One field of an index can have
   * it.
   * @default false
   */
  readonly each?: boolean | undefined;
  /**
   * Ignores the case of strings, also in a unique index.
   * @default false
   */
  readonly fold?: boolean | undefined;
  /**
   * Lists a record under null if the field is missing, null or an empty list. Null is the least value, and never a
   * duplicate.
   * @default false
   */
  readonly nulls?: boolean | undefined;
  /**
   * Sorts from the greatest value to the least. `start` is still the lower bound.
   * @default false
   */
  readonly desc?: boolean | undefined;
}

/** A field of an index. */
export type IndexField<R> =
  FieldPath<R> | FieldOptions<FieldPath<R>> | (FieldOptions<FieldPath<R, true>> & { readonly each: true });

/** The type of the field at `Path`, or of its elements, without null and undefined. */
export type FieldAt<R, Path> = unknown extends R
  ? FieldValue
  : R extends unknown
    ? Path extends `${infer First extends FieldNames<R>}.${infer Rest}`
      ? FieldAt<FieldElement<R[First]>, Rest>
      : Path extends keyof R
        ? unknown extends FieldElement<R[Path]>
          ? FieldValue
          : Extract<FieldElement<R[Path]>, FieldValue>
        : never
    : never;

/** The values by which a field of a key or index finds records. */
export type ValueOfField<R, F> = F extends { readonly field: infer Path }
  ? FieldAt<R, Path> | (true extends F["nulls" & keyof F] ? null : never)
  : FieldAt<R, F>;

/** The types of some fields, as a tuple. */
export type FieldValues<R, F> = F extends readonly unknown[]
  ? { readonly [At in keyof F]: ValueOfField<R, F[At]> }
  : readonly [ValueOfField<R, F>];

/** The argument that names a record by some fields: the value of one field, or an array for an array of fields. */
export type KeyOf<R, F> = F extends readonly unknown[]
  ? { readonly [At in keyof F]: NonNullable<ValueOfField<R, F[At]>> }
  : NonNullable<ValueOfField<R, F>>;

/** A key as it is stored, with strings in place of Dates. */
export type StoredKey<K> = K extends readonly unknown[]
  ? { readonly [At in keyof K]: StoredKey<K[At]> }
  : K extends Date
    ? string
    : K;

/** A bound need not be a value that the field can have. Except in a watch, a number also bounds bigints. */
export type FieldBound<V, Watched = false> = V extends string
  ? string
  : V extends number
    ? number
    : V extends bigint
      ? bigint | (Watched extends true ? never : number)
      : V extends Date
        ? Date | string
        : NonNullable<V>;

/** `start` is inclusive, and `end` exclusive. A bound that does not compare with the field's values is refused. */
export interface FieldBounds<V, Watched = false> {
  readonly start?: FieldBound<V, Watched> | null | undefined;
  readonly end?: FieldBound<V, Watched> | null | undefined;
  /** Selects the strings or bytes that begin with this. */
  readonly startsWith?: Extract<FieldBound<V>, string | Uint8Array> | null | undefined;
}

/**
 * In `equal`, it selects several values of a field. Their records are merged in the order of the fields after `equal`.
 */
export interface AnyOf<V> {
  readonly anyOf: readonly V[];
}

/** An element of `equal`. A watch takes no `anyOf`. */
export type FieldChoice<V, Watched = false> = V | (Watched extends true ? never : AnyOf<V>);

/** Selects records: `equal` fixes the first fields, and `start`, `end` and `startsWith` bound the next one. */
export type RecordRange<Values, Watched = false, Fixed extends readonly unknown[] = readonly []> =
  | ((Fixed extends readonly [] ? { readonly equal?: Fixed | undefined } : { readonly equal: Fixed }) &
      FieldBounds<Values extends readonly [infer Next, ...unknown[]] ? Next : never, Watched>)
  | (Values extends readonly [infer Next, ...infer Rest]
      ? RecordRange<Rest, Watched, readonly [...Fixed, FieldChoice<Next, Watched>]>
      : Values extends readonly []
        ? never
        : {
            readonly equal?: readonly FieldChoice<FieldValue | null, Watched>[] | undefined;
          } & FieldBounds<FieldValue>);

export interface IndexOptions<R> {
  /**
   * The fields by which the index sorts. A record in which one of them is missing or null has no entry, except with
   * `nulls`.
   */
  readonly on: IndexField<R> | readonly [IndexField<R>, ...IndexField<R>[]];
  /**
   * Refuses a record if another record has the same values in these fields.
   * @default false
   */
  readonly unique?: boolean | undefined;
  /**
   * Keeps a copy of the record in each entry, so that a read of the index fetches no records.
   * @default false
   */
  readonly covering?: boolean | undefined;
}

/** The indexes of a collection, by name. */
export type IndexList<R> = Readonly<Record<string, IndexOptions<R>>>;

/** How far the build of an index, or a migration, has come. */
export interface PassProgress {
  /** The name of the index or of the migration. */
  readonly name: string;
  /** The records that are done, including those of other processes and of earlier runs. */
  readonly done: number;
  /** The number of records when this call began. */
  readonly total: number;
}

/** The options of a call that passes over all records. `timeoutMs` applies to each of its requests. */
export interface PassOptions extends OperationOptions {
  /** Called after each page of records. */
  readonly onProgress?: ((progress: PassProgress) => void) | undefined;
}

export interface CollectionOptions<R, In, K, I> extends PassOptions {
  /** Validates each record that is written. Its output is what gets stored. */
  readonly schema?: RecordSchema<In, R> | undefined;
  /** The field that identifies a record, or an array of fields. */
  readonly key: K;
  /** The indexes that this program reads, by name. It maintains all others too. */
  readonly indexes?: I | undefined;
}

export interface RecordOptions extends OperationOptions {
  /** Makes the call a part of this transaction. It must be of the same client, in any view. */
  readonly txn?: AnyTransaction | undefined;
}

export interface RecordReadOptions extends RecordOptions {
  /** Reads the state of this snapshot, which no commit checks. It must be of the same client, in any view. */
  readonly snapshot?: Pick<Snapshot, "ts" | "close"> | undefined;
}

export interface RecordPutOptions extends RecordOptions {
  /**
   * Number of seconds until the record expires, together with its index entries. With Infinity, it never expires.
   * @default never; `update` keeps the expiry that the record has
   */
  readonly ttlSeconds?: number | undefined;
}

export interface RecordCountOptions<R = Record<string, unknown>> extends RecordReadOptions {
  /**
   * Keeps only the records for which it returns true. It runs in the client, is synchronous, and applies before
   * `limit`.
   * @default all records
   */
  readonly filter?: ((record: R) => boolean) | undefined;
  /**
   * Maximum number of records.
   * @default all; 100 for a page
   */
  readonly limit?: number | undefined;
}

export interface RecordScanOptions<R = Record<string, unknown>> extends RecordCountOptions<R> {
  /**
   * Goes from the last record of the range to the first.
   * @default false
   */
  readonly reverse?: boolean | undefined;
  /**
   * The `cursor` or `previous` of a page with the same options. No cursor leads out of the range.
   * @default from the beginning
   */
  readonly cursor?: string | null | undefined;
}

/** The options of deleteRange(), beside its range. `timeoutMs` applies to each of its requests. */
export interface RecordDeleteOptions<R>
  extends RecordOptions,
    Pick<RecordScanOptions<R>, "filter" | "limit" | "reverse"> {}

export interface RecordPage<R> {
  readonly records: R[];
  /** Pass it to get the next page. It is undefined if no record follows. */
  readonly cursor: string | undefined;
  /** Pass it as `cursor` to get the previous page. It is undefined on the first page. */
  readonly previous: string | undefined;
}

/** The records of a scan, for use with `for await`. */
export interface RecordScan<R> extends AsyncGenerator<R, void> {
  /** Reads all remaining records into memory. */
  toArray(): Promise<R[]>;
}

/** Records in the order of some fields. `Values` are their types. Each call reads from one snapshot. */
export interface RecordIndex<R, Values = readonly FieldValue[]> {
  /** Yields the records of a range, by default all records. */
  scan(options?: RecordRange<Values> & RecordScanOptions<R>): RecordScan<R>;
  /** Returns the first `limit` records of a range, and cursors for the next and the previous page. */
  page(options?: RecordRange<Values> & RecordScanOptions<R>): Promise<RecordPage<R>>;
  /**
   * Returns how many records scan() would yield, up to `limit`. With `each`, a record counts once for each of its
   * places in the range.
   */
  count(options?: RecordRange<Values> & RecordCountOptions<R>): Promise<number>;
  /**
   * Deletes the records that scan() would yield, and returns their number, in which each counts once. Without `txn`,
   * each page of records is one transaction, the client's later writes wait for the call, and records that others write
   * meanwhile may stay. A bound that is undefined is refused; to delete all records, pass `equal: []`.
   */
  deleteRange(options: RecordRange<Values> & RecordDeleteOptions<R>): Promise<number>;
}

export interface UniqueIndex<R, F> extends RecordIndex<R, FieldValues<R, F>> {
  /** Returns the record that has this value; undefined if there is none. */
  get(value: KeyOf<R, F>, options?: RecordReadOptions): Promise<R | undefined>;
}

/** The type of the index that the options `O` declare. */
export type IndexOf<R, O extends IndexOptions<R>> = true extends O["unique" & keyof O]
  ? UniqueIndex<R, O["on"]>
  : RecordIndex<R, FieldValues<R, O["on"]>>;

export interface RecordWatchOptions<Key>
  extends Pick<WatchOptions, "initial" | "since" | "signal" | "timeoutMs" | "bufferBytes"> {
  /** Watches only the record with this key. */
  readonly key?: Key;
}

/**
 * Records with a key and indexes, which collection() returns. `R` is a record as it is read, and `In` as it is
 * written. Each call is atomic, and one that throws has changed nothing. Its scans go in the order of the key.
 */
export interface Collection<
  R = Record<string, unknown>,
  In = R,
  K = FieldList<R>,
  I extends IndexList<R> = IndexList<R>,
> extends RecordIndex<R, FieldValues<R, K>> {
  readonly name: string;
  /** Returns a record; undefined if there is none. */
  get(key: KeyOf<R, K>, options?: RecordReadOptions): Promise<R | undefined>;
  /** Returns one record for each key, in the order of the keys. The entry for a missing record is undefined. */
  batchGet(keys: readonly KeyOf<R, K>[], options?: RecordReadOptions): Promise<(R | undefined)[]>;
  /** Adds or replaces a record, and returns it as it is stored. Throws InvalidRecord or UniqueIndex. */
  put(record: In, options?: RecordPutOptions): Promise<R>;
  /** Puts all records, or none if the call throws. If two records have the same key, the later one wins. */
  batchPut(records: readonly In[], options?: RecordPutOptions): Promise<void>;
  /** Like put(), but throws KeyExists if a record has the same key. */
  insert(record: In, options?: RecordPutOptions): Promise<R>;
  /**
   * Replaces a record with the result of `change`, and returns the new record; undefined if there is no such record.
   * `change` is synchronous, must keep the key, and is called again after a conflict. Throws what put() throws, and
   * InvalidRecord if the schema strips a field or an element of that result.
   */
  update(key: KeyOf<R, K>, change: (old: R) => In, options?: RecordPutOptions): Promise<R | undefined>;
  /** Deletes a record, and returns whether it existed. */
  delete(key: KeyOf<R, K>, options?: RecordOptions): Promise<boolean>;
  /** Deletes all these records, or none if the call throws. Returns how many of them existed. */
  batchDelete(keys: readonly KeyOf<R, K>[], options?: RecordOptions): Promise<number>;
  /**
   * Deletes the collection with its records and indexes, while others may still write. Afterwards its handles throw
   * CollectionMismatch in all processes. If the call is interrupted, drop() or collection() completes it.
   */
  drop(options?: OperationOptions): Promise<void>;
  /** Reports each change to the records in a range of keys, as the watch() of a client does. */
  watch(
    options?: RecordRange<FieldValues<R, K>, true> & RecordWatchOptions<KeyOf<R, K>>,
  ): Watch<StoredKey<KeyOf<R, K>>, R>;
  /** Returns one of the declared indexes. */
  index<Name extends keyof I & string>(name: Name): IndexOf<R, I[Name]>;
  /** Removes an index for all processes, and deletes its entries. Returns whether it existed. */
  dropIndex(name: string, options?: OperationOptions): Promise<boolean>;
  /**
   * Replaces each record with the result of `change`, in one transaction for each page, and resolves when all records
   * are done. A migration takes effect once for each `name`, however many processes call it and however often it is
   * interrupted. After a conflict, `change` is called again for the records of that page. `timeoutMs` limits each
   * page, including its waits for `change` and the schema.
   */
  migrate<Old = Partial<R>>(
    name: string,
    change: (old: Old) => Partial<In> | Promise<Partial<In>>,
    options?: PassOptions,
  ): Promise<void>;
}
