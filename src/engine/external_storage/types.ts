/** Where the files of a backup lie, and what their writers and readers need. Locations are plain data. */
import type { Output } from "./part_file.js";

/** For an S3Location without a region. */
export const DEFAULT_REGION = "us-east-1";

/** The fields are those of backup.S3; one that is not given is empty. */
export interface S3Location {
  readonly kind: "s3";
  /** Empty: Amazon's, in `region`. */
  readonly endpoint: string;
  readonly region: string;
  readonly bucket: string;
  readonly prefix: string;
  readonly forcePathStyle: boolean;
  /** Empty: the keys of this process's environment, or none. */
  readonly accessKey: string;
  readonly secretAccessKey: string;
  readonly sessionToken: string;
  readonly storageClass: string;
  readonly acl: string;
  readonly sse: string;
  readonly sseKmsKeyId: string;
}

export type StorageLocation =
  | S3Location
  | { readonly kind: "local"; readonly path: string }
  /** It discards what is written. */
  | { readonly kind: "noop" };

/** One call at a time. The file appears under its name only with `finish`, whole and durable. */
export interface FileWriter {
  /** The writer may keep the array: the caller must not change it. */
  write(bytes: Uint8Array): Promise<void>;
  finish(): Promise<void>;
  /** Removes what an unfinished file has left. It never rejects. */
  abort(): Promise<void>;
}

export interface FileReader {
  readonly size: number;
  /** Returns exactly the bytes that were asked for. */
  read(offset: number, length: number): Promise<Uint8Array>;
  close(): Promise<void>;
}

/** Names may have slashes. All methods throw RUTILE:ExternalStorage:*, with the place of the file. */
export interface ExternalStorage {
  /** Returns the place of a file for messages. It has no secret. */
  placeOf(name: string): string;
  create(name: string): Promise<FileWriter>;
  /** Returns undefined if there is no such file. */
  open(name: string): Promise<FileReader | undefined>;
}

/** A file that is read in another way than by its path. */
export interface InputFile {
  readonly size: number;
  chunks(): AsyncIterable<Uint8Array>;
}

export interface NameRange {
  /** Only the names above this one, which need not exist. */
  readonly after?: string | undefined;
  /** Only the first so many. */
  readonly limit?: number | undefined;
}

/** The folder of one of our own backups, or its prefix in S3. */
export interface BackupLocation {
  /** Returns the place of a file, or without a name that of the backup, for messages. It has no secret. */
  pathOf(name?: string): string;
  /** Returns a folder inside this one. It shares the keys, and what is known of the service. */
  below(name: string): BackupLocation;
  /** Returns whether a folder has one of these entries of its volume. True in S3, where a missing bucket errs. */
  isMounted(signs: readonly string[]): Promise<boolean>;
  make(): Promise<void>;
  /** Returns the names in it, in byte order. In S3, those of the folders inside have slashes. */
  list(range?: NameRange): Promise<readonly string[]>;
  /** Returns undefined if there is no such file. */
  input(name: string): Promise<InputFile | undefined>;
  /**
   * As `input`, for a caller that reads the file once and needs no size. In S3 it costs one request for each
   * 8 MiB, and the first of them are in memory when it resolves. Nothing is open until the first chunk is taken.
   */
  stream(name: string): Promise<AsyncIterable<Uint8Array> | undefined>;
  /** As `openOutput`. In S3, and with a key, a file that was not finished begins anew. */
  output<S>(name: string, identity: string, saveMs: number): Promise<Output<S>>;
  /** When it resolves, the names of all files here are durable too. */
  replace(name: string, bytes: Uint8Array): Promise<void>;
  /** Stores a whole file unless its name is taken. False may also mean that an earlier try has stored it. */
  createNew(name: string, bytes: Uint8Array): Promise<boolean>;
  remove(name: string): Promise<void>;
  removeAll(): Promise<void>;
  /** Removes what kills have left of `createNew`. */
  removeUnfinished(): Promise<void>;
  /** Makes the folder, and runs `work` while no other command holds the lock `name`. */
  locked<T>(name: string, work: () => Promise<T>): Promise<T>;
}
