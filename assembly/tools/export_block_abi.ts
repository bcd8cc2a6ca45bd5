/**
 * Layouts of the exportBlock kernel. Integer literals only, because both asc and tsc compile this file.
 *
 * A pair in the content of a block of a binary export. PERSISTED: docs/reference/formats.md.
 *   +0 u32 key length · +4 u32 value length · +8 f64 expiry in Unix seconds, 0 for never · +16 key · value
 */
export const EXPORT_PAIR_VALUE_LENGTH = 4;
export const EXPORT_PAIR_EXPIRES = 8;
export const EXPORT_PAIR_HEAD_BYTES = 16;

/** A block ends with the pair that reaches one of these limits. The bytes are those of keys and values. */
export const EXPORT_BLOCK_PAIRS = 1024;
export const EXPORT_BLOCK_BYTES = 0x100000;

/*
 * Result, 8-byte aligned:
 *   +0 u64 XOR of the CRC-64 of key · value · +8 u32 address of the first input that is left
 *   +12 u32 address of the last pair in the output
 */
export const EXPORT_RESULT_NEXT = 8;
export const EXPORT_RESULT_LAST_PAIR = 12;
export const EXPORT_RESULT_BYTES = 16;

/** Tag of `expires_ts` in a KvPair. */
export const PAIR_TAG_EXPIRES_TS = 0x1f48;
