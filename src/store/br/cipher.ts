/**
 * The encryption of backups: AES in counter mode over a whole file, with a random IV for each. The length
 * stays and there is no header, so any part of a file can be decrypted by itself.
 * Source: tikv components/encryption/src/io.rs.
 */
import { createCipheriv, randomBytes } from "node:crypto";

export interface Cipher {
  readonly bits: 128 | 192 | 256;
  readonly key: Uint8Array;
}

const AES_BLOCK_BYTES = 16;

/** Returns why a key or an IV does not fit its cipher. */
export function cipherProblem({ bits, key }: Cipher, iv?: Uint8Array): string | undefined {
  if (key.length !== bits / 8) return `AES-${bits} needs a key of ${bits / 8} bytes, not ${key.length}`;
  if (iv === undefined || iv.length === AES_BLOCK_BYTES) return undefined;
  return `an encrypted file needs a cipher_iv of ${AES_BLOCK_BYTES} bytes, not ${iv.length}`;
}

export function randomIv(): Uint8Array {
  return new Uint8Array(randomBytes(AES_BLOCK_BYTES));
}

/** Encrypts or decrypts, which is the same, the bytes that lie at `offset` of a file. */
export function applyCipher({ bits, key }: Cipher, iv: Uint8Array, offset: number, bytes: Uint8Array): Uint8Array {
  const counter = Uint8Array.from(iv);
  let carry = Math.floor(offset / AES_BLOCK_BYTES);
  for (let at = AES_BLOCK_BYTES - 1; at >= 0; at--) {
    carry += counter[at] as number;
    counter[at] = carry % 256;
    carry = Math.floor(carry / 256);
  }
  const stream = createCipheriv(`aes-${bits}-ctr`, key, counter);
  stream.update(new Uint8Array(offset % AES_BLOCK_BYTES));
  const { buffer, byteOffset, length } = stream.update(bytes);
  return new Uint8Array(buffer, byteOffset, length);
}
