/**
 * Writes and reads a bbolt database, the file in which etcd keeps its data: buckets of entries in key
 * order, each a tree of pages. PURE.
 * Source: etcd-io/bbolt page.go, bucket.go, db.go.
 */
import { concatBytes, EMPTY_BYTES, utf8, utf8Decode } from "../../../base/index.js";

export interface BoltEntry {
  readonly key: Uint8Array;
  readonly value: Uint8Array;
}

export interface BoltBucket {
  readonly name: string;
  /** In key order, no key twice. */
  readonly entries: readonly BoltEntry[];
}

const PAGE_BYTES = 4096;
const HEADER_BYTES = 16;
/** Of a leaf as of a branch. */
const ELEMENT_BYTES = 16;
const BRANCH = 1;
const LEAF = 2;
const META = 4;
const FREELIST = 16;
/** Marks an entry of the root whose value says where a bucket is. */
const IS_BUCKET = 1;

const MAGIC = 0xed0cdaed;
const VERSION = 2;
const META_BYTES = 64;
/** The page of its root and a sequence. A small bucket has page 0, and its only page follows. */
const BUCKET_BYTES = 16;
/** Deeper trees do not fit on a disk, so the pages must form a circle. */
const DEPTH_MAX = 64;
/** Two pages of META, which alternate; the one with the newer transaction counts. */
const META_PAGES = 2;
const FREELIST_PAGE = META_PAGES;

/** An element of a page; `child` is the page below, in a branch. */
interface Element extends BoltEntry {
  readonly flags: number;
  readonly child: number;
}

const sizeOf = ({ key, value }: BoltEntry): number => ELEMENT_BYTES + key.length + value.length;

/** Returns the content of a file with these buckets. */
export function boltFile(buckets: readonly BoltBucket[]): Buffer {
  const pages: Buffer[] = [];
  let next = FREELIST_PAGE;
  const add = (kind: number, elements: readonly Element[]): number => {
    const id = next;
    const page = pageOf(id, kind, elements);
    pages.push(page);
    next += page.length / PAGE_BYTES;
    return id;
  };
  add(FREELIST, []);
  /** Adds the pages of a tree; returns the one at its root. */
  const addTree = (kind: number, elements: readonly Element[]): number => {
    const parents = pagefuls(elements).map((part) => ({
      key: part[0]?.key ?? EMPTY_BYTES,
      value: EMPTY_BYTES,
      flags: 0,
      child: add(kind, part),
    }));
    return parents.length === 1 ? (parents[0]?.child as number) : addTree(BRANCH, parents);
  };
  const named = [...buckets].sort((a, b) => (a.name < b.name ? -1 : 1));
  const roots = named.map(({ entries, name }) => {
    const leaves = entries.map((entry) => ({ ...entry, flags: 0, child: 0 }));
    const value = bucketOf(addTree(LEAF, leaves));
    return { key: utf8(name), value, flags: IS_BUCKET, child: 0 };
  });
  const root = addTree(LEAF, roots);
  const metas = Array.from({ length: META_PAGES }, (_, id) => metaPage(id, root, next));
  return Buffer.concat([...metas, ...pages]);
}

/** Cuts elements into parts that fill a page; one that is larger has pages of its own. */
function pagefuls(elements: readonly Element[]): readonly (readonly Element[])[] {
  const parts: Element[][] = [[]];
  let bytes = HEADER_BYTES;
  for (const element of elements) {
    const size = sizeOf(element);
    if (bytes > HEADER_BYTES && bytes + size > PAGE_BYTES) {
      parts.push([]);
      bytes = HEADER_BYTES;
    }
    parts.at(-1)?.push(element);
    bytes += size;
  }
  return parts;
}

function pageOf(id: number, kind: number, elements: readonly Element[]): Buffer {
  const bytes = elements.reduce((sum, element) => sum + sizeOf(element), HEADER_BYTES);
  const pageCount = Math.ceil(bytes / PAGE_BYTES);
  const page = Buffer.alloc(pageCount * PAGE_BYTES);
  page.writeBigUInt64LE(BigInt(id), 0);
  page.writeUInt16LE(kind, 8);
  page.writeUInt16LE(elements.length, 10);
  page.writeUInt32LE(pageCount - 1, 12);
  let data = HEADER_BYTES + elements.length * ELEMENT_BYTES;
  elements.forEach(({ child, flags, key, value }, index) => {
    const at = HEADER_BYTES + index * ELEMENT_BYTES;
    if (kind === BRANCH) {
      page.writeUInt32LE(data - at, at);
      page.writeUInt32LE(key.length, at + 4);
      page.writeBigUInt64LE(BigInt(child), at + 8);
    } else {
      page.writeUInt32LE(flags, at);
      page.writeUInt32LE(data - at, at + 4);
      page.writeUInt32LE(key.length, at + 8);
      page.writeUInt32LE(value.length, at + 12);
    }
    page.set(concatBytes(key, value), data);
    data += key.length + value.length;
  });
  return page;
}

/** A bucket as an entry of the root: its root page, and a sequence that etcd does not use. */
function bucketOf(root: number): Buffer {
  const bucket = Buffer.alloc(BUCKET_BYTES);
  bucket.writeBigUInt64LE(BigInt(root), 0);
  return bucket;
}

function metaPage(id: number, root: number, pageCount: number): Buffer {
  const page = pageOf(id, META, []);
  const meta = page.subarray(HEADER_BYTES, HEADER_BYTES + META_BYTES);
  meta.writeUInt32LE(MAGIC, 0);
  meta.writeUInt32LE(VERSION, 4);
  meta.writeUInt32LE(PAGE_BYTES, 8);
  meta.set(bucketOf(root), 16);
  meta.writeBigUInt64LE(BigInt(FREELIST_PAGE), 32);
  meta.writeBigUInt64LE(BigInt(pageCount), 40);
  meta.writeBigUInt64LE(BigInt(id), 48);
  meta.writeBigUInt64LE(fnv1a(meta.subarray(0, 56)), 56);
  return page;
}

/** Returns the entries of a bucket in key order; they are views of `file`. Throws if it is damaged. */
export function boltEntries(file: Buffer, name: string): BoltEntry[] {
  // The file has the page size of the machine that wrote it.
  const pageBytes = file.readUInt32LE(HEADER_BYTES + 8);
  const entriesIn = (page: Buffer, depth: number): BoltEntry[] => {
    const kind = page.readUInt16LE(8);
    if (depth > DEPTH_MAX || (kind !== BRANCH && kind !== LEAF)) throw new Error("a page is damaged");
    return Array.from({ length: page.readUInt16LE(10) }, (_, index) => {
      const element = page.subarray(HEADER_BYTES + index * ELEMENT_BYTES);
      if (kind === BRANCH) return entriesIn(pageAt(element.readBigUInt64LE(8)), depth + 1);
      const start = element.readUInt32LE(4);
      const middle = start + element.readUInt32LE(8);
      const end = middle + element.readUInt32LE(12);
      if (end > element.length) throw new Error("the file is cut off");
      return [{ key: element.subarray(start, middle), value: element.subarray(middle, end) }];
    }).flat();
  };
  const pageAt = (id: bigint): Buffer => file.subarray(Number(id) * pageBytes);
  const entriesOf = (bucket: Buffer): BoltEntry[] => {
    const root = bucket.readBigUInt64LE(0);
    return entriesIn(root === 0n ? bucket.subarray(BUCKET_BYTES) : pageAt(root), 0);
  };
  const [meta] = [pageAt(0n), pageAt(1n)]
    .map((page) => page.subarray(HEADER_BYTES, HEADER_BYTES + META_BYTES))
    .filter((it) => it.length === META_BYTES && it.readBigUInt64LE(56) === fnv1a(it.subarray(0, 56)))
    .sort((a, b) => Number(b.readBigUInt64LE(48) - a.readBigUInt64LE(48)));
  if (meta === undefined) throw new Error("it is not an etcd database");
  const bucket = entriesOf(meta.subarray(16)).find(({ key }) => utf8Decode(key) === name);
  return bucket === undefined ? [] : entriesOf(Buffer.from(bucket.value));
}

/** The 64-bit FNV-1a hash. */
function fnv1a(bytes: Uint8Array): bigint {
  let hash = 0xcbf29ce484222325n;
  for (const byte of bytes) hash = BigInt.asUintN(64, (hash ^ BigInt(byte)) * 0x100000001b3n);
  return hash;
}
