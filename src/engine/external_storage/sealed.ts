/**
 * Encrypts and authenticates the files of a backup with AES-256-GCM. PERSISTED: docs/reference/formats.md.
 *
 * Each file has a key of its own, derived from the user's key, a random salt and the file's name. The nonce
 * of a chunk is its number and whether it is the last. So a file that was cut, reordered or renamed fails.
 */
import { createCipheriv, createDecipheriv, hkdfSync, randomBytes } from "node:crypto";
import { concatBytes, equalBytes, KIB, rethrowAssertion, ToolError, utf8, utf8Decode } from "../../base/index.js";
import { ExactReader } from "./exact_reader.js";
import type { Output } from "./part_file.js";
import type { BackupLocation, InputFile } from "./types.js";

export const KEY_BYTES = 32;
const CIPHER = "aes-256-gcm";
const MAGIC = utf8("RUTILE-SEALED\n\x01");
const KEY_ID_BYTES = 8;
const SALT_BYTES = 32;
const HEAD_BYTES = MAGIC.length + KEY_ID_BYTES + SALT_BYTES;
const NONCE_BYTES = 12;
const TAG_BYTES = 16;
/** Two keys hardly ever agree in so many bytes of their ids, and a random byte is hardly ever repeated so often. */
const TELLING_BYTES = 4;
/** How the files of a backup without a key begin: with the name of their format, or as JSON. */
const PLAIN_START = /^(RUTILE(-LOG)?\n|\{\s*")/;
/** The last chunk of a file is shorter, and may be empty. */
const CHUNK_BYTES = 256 * KIB;

type Chunks = AsyncIterable<Uint8Array>;

/** The key does not suit the backup, so no other file of it would do better. */
export class BackupKeyError extends ToolError {}

function derived(key: Uint8Array, salt: Uint8Array, purpose: string, bytes: number): Uint8Array {
  return new Uint8Array(hkdfSync("sha256", key, salt, purpose, bytes));
}

const idOf = (key: Uint8Array): Uint8Array => derived(key, MAGIC, "key id", KEY_ID_BYTES);

function nonceOf(number: number, isLast: boolean): Uint8Array {
  const nonce = Buffer.alloc(NONCE_BYTES);
  nonce.writeBigUInt64LE(BigInt(number));
  nonce[NONCE_BYTES - 1] = Number(isLast);
  return nonce;
}

class Sealer {
  private readonly key: Uint8Array;
  private ready: Uint8Array[];
  private held: Uint8Array = new Uint8Array(0);
  private chunks = 0;

  constructor(key: Uint8Array, name: string) {
    const salt = randomBytes(SALT_BYTES);
    this.key = derived(key, salt, `file ${name}`, KEY_BYTES);
    this.ready = [MAGIC, idOf(key), salt];
  }

  /** Takes more of the file, and returns what can be written. */
  seal(bytes: Uint8Array, isEnd: boolean): Uint8Array {
    let rest: Uint8Array = Buffer.concat([this.held, bytes]);
    for (; rest.length >= CHUNK_BYTES; rest = rest.subarray(CHUNK_BYTES))
      this.add(rest.subarray(0, CHUNK_BYTES), false);
    if (isEnd) this.add(rest, true);
    this.held = rest;
    return Buffer.concat(this.ready.splice(0));
  }

  private add(chunk: Uint8Array, isLast: boolean): void {
    const cipher = createCipheriv(CIPHER, this.key, nonceOf(this.chunks++, isLast));
    this.ready.push(cipher.update(chunk), cipher.final(), cipher.getAuthTag());
  }
}

async function* opened(chunks: Chunks, key: Uint8Array, name: string, path: string): AsyncGenerator<Uint8Array> {
  const source = chunks[Symbol.asyncIterator]();
  try {
    const reader = new ExactReader(source);
    const head = await reader.take(HEAD_BYTES);
    const own = derived(key, head.subarray(-SALT_BYTES), `file ${name}`, KEY_BYTES);
    const isWhole = isSealed(head) && head.length === HEAD_BYTES;
    const isOwn = isWhole && equalBytes(idIn(head), idOf(key));
    for (let number = 0, isLast = false; !isLast; number++) {
      const stored = await reader.take(CHUNK_BYTES + TAG_BYTES);
      isLast = stored.length < CHUNK_BYTES + TAG_BYTES;
      const chunk = decrypted(stored, own, nonceOf(number, isLast));
      if (isOwn && chunk !== undefined) yield chunk;
      else {
        // A chunk that opens proves the key, whatever the head says.
        const problem = chunk === undefined ? keyProblemOf(head, key) : undefined;
        throw problem === undefined ? new ToolError(`${path} is damaged`) : new BackupKeyError(`${path} ${problem}`);
      }
    }
  } finally {
    await source.return?.();
  }
}

const idIn = (head: Uint8Array): Uint8Array => head.subarray(MAGIC.length, MAGIC.length + KEY_ID_BYTES);

/**
 * Takes the head of a file that does not open, and says why if the key is to blame. No checksum covers a head,
 * so that is only when it looks as a writer leaves it: plain, or with the random id and salt of another key.
 */
function keyProblemOf(head: Uint8Array, key: Uint8Array): string | undefined {
  const id = idOf(key);
  if (idIn(head).filter((byte, i) => byte === id[i]).length >= TELLING_BYTES) return undefined;
  if (PLAIN_START.test(utf8Decode(head)))
    return 'is not encrypted; if it never was, omit the key, or set backup.key-path to ""';
  if (!isSealed(head) || head.length < HEAD_BYTES) return undefined;
  const random = head.subarray(MAGIC.length);
  const isFilled = random.some(
    (byte, at) => at >= TELLING_BYTES && random.subarray(at - TELLING_BYTES, at).every((it) => it === byte),
  );
  return isFilled ? undefined : "was encrypted with another key";
}

function decrypted(stored: Uint8Array, key: Uint8Array, nonce: Uint8Array): Uint8Array | undefined {
  try {
    const decipher = createDecipheriv(CIPHER, key, nonce, { authTagLength: TAG_BYTES });
    decipher.setAuthTag(stored.subarray(-TAG_BYTES));
    return concatBytes(decipher.update(stored.subarray(0, -TAG_BYTES)), decipher.final());
  } catch (error) {
    rethrowAssertion(error);
    return undefined;
  }
}

function isSealed(start: Uint8Array): boolean {
  return equalBytes(start.subarray(0, MAGIC.length), MAGIC);
}

async function* unlessSealed(chunks: Chunks, path: string): AsyncGenerator<Uint8Array> {
  let isFirst = true;
  for await (const chunk of chunks) {
    if (isFirst && isSealed(chunk))
      throw new BackupKeyError(`${path} is encrypted; specify its key with --key-file or backup.key-path`);
    isFirst = false;
    yield chunk;
  }
}

function plainSize(stored: number): number {
  const body = stored - HEAD_BYTES;
  return Math.max(0, body - TAG_BYTES * (Math.floor(body / (CHUNK_BYTES + TAG_BYTES)) + 1));
}

/** Returns the place with all its files encrypted. Without a key it only recognizes such files. */
export function sealed(place: BackupLocation, key: Uint8Array | undefined): BackupLocation {
  const below = (name: string): BackupLocation => sealed(place.below(name), key);
  const plain = (chunks: Chunks, name: string): Chunks =>
    key === undefined ? unlessSealed(chunks, place.pathOf(name)) : opened(chunks, key, name, place.pathOf(name));
  const input = async (name: string): Promise<InputFile | undefined> => {
    const file = await place.input(name);
    if (file === undefined) return undefined;
    const size = key === undefined ? file.size : plainSize(file.size);
    return { size, chunks: () => plain(file.chunks(), name) };
  };
  const stream = async (name: string): Promise<Chunks | undefined> => {
    const chunks = await place.stream(name);
    return chunks && plain(chunks, name);
  };
  const reading = { ...place, below, input, stream };
  if (key === undefined) return reading;
  return {
    ...reading,
    async output<S>(name: string): Promise<Output<S>> {
      // To go on in the middle of a file would use its nonces twice.
      const file = await place.output<S>(name, randomBytes(SALT_BYTES).toString("hex"), Infinity);
      const sealer = new Sealer(key, name);
      return {
        saved: undefined,
        isTerminal: false,
        write: (bytes, state) => file.write(sealer.seal(bytes, false), state),
        finish: (last) => file.finish(sealer.seal(last, true)),
        close: () => file.close(),
      };
    },
    replace: (name, bytes) => place.replace(name, new Sealer(key, name).seal(bytes, true)),
    createNew: (name, bytes) => place.createNew(name, new Sealer(key, name).seal(bytes, true)),
  };
}
