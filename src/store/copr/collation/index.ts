/**
 * Collations: how text is compared, and the bytes that stand for it in keys and groups. On the wire the
 * id is negative when the cluster has the new collations; a positive one means plain bytes.
 * Source: tikv tidb_query_datatype/src/codec/collation, tidb pkg/util/collate.
 */
import { PlanError } from "../errors.js";
import { BINARY, type Collator, charsetCollator, PADDED_BINARY, weightCollator } from "./collator.js";

/** Above the basic plane all characters are one. */
const replacement = (): readonly number[] => [0xff, 0xfd];

/** Characters without weights of their own sort by their number (UTS 10, implicit weights). */
function implicit(point: number): readonly number[] {
  const [first, second] = [(point >> 15) + 0xfbc0, (point & 0x7fff) | 0x8000];
  return [first >> 8, first & 255, second >> 8, second & 255];
}

const generalCi = weightCollator({ table: "generalCi", pads: true, above: replacement });
const unicodeCi = weightCollator({
  table: "unicodeCi",
  pads: true,
  above: replacement,
  likeIsStricter: true,
});

/** By the wire id without its sign, for clusters with the new collations. */
const COLLATORS: Readonly<Record<number, Collator>> = {
  63: BINARY,
  309: BINARY,
  46: PADDED_BINARY,
  83: PADDED_BINARY,
  65: PADDED_BINARY,
  47: PADDED_BINARY,
  45: generalCi,
  33: generalCi,
  224: unicodeCi,
  192: unicodeCi,
  255: weightCollator({ table: "uca0900AiCi", pads: false, above: implicit }),
  28: weightCollator({ table: "gbkChineseCi", pads: true, above: () => [0x3f] }),
  87: charsetCollator("gbk"),
  248: weightCollator({ table: "gb18030ChineseCi", pads: true, above: () => [] }),
  249: charsetCollator("gb18030"),
};

/** Returns the collation with a wire id. Throws PlanError for one that is not known. */
export function collatorOf(id: number): Collator {
  if (id >= 0) return BINARY;
  const collator = COLLATORS[-id];
  if (collator === undefined) throw new PlanError(`Unsupported collation code: ${-id}`);
  return collator;
}

/** Ids of collations in which "a" and "A" are equal. */
const CASE_INSENSITIVE = new Set([45, 33, 224, 192, 255, 28, 248]);

export function isCaseInsensitive(id: number): boolean {
  return CASE_INSENSITIVE.has(Math.abs(id));
}

/** Collations whose keys lack only the spaces at the end of a text. */
const CUTS_SPACES = new Set([46, 83, 65, 47]);

/** Whether a key holds the text without the spaces at its end, and nothing else is lost. */
export function keyCutsSpaces(id: number): boolean {
  return id < 0 && CUTS_SPACES.has(-id);
}

/** Whether a key holds the whole text as it is. */
export function keyIsText(id: number): boolean {
  return collatorOf(id) === BINARY;
}

/** Whether LIKE takes each byte for a character: with binary and gb18030_bin, in the new collations. */
export function likeReadsBytes(id: number): boolean {
  return id === -63 || id === -249;
}

/** The collations of the charsets binary, ascii and latin1, without their sign. */
const SINGLE_BYTE = [63, 65, 47];

/** Whether the charset of a collation has one byte for each character. */
export function isSingleByte(collate: number): boolean {
  return SINGLE_BYTE.includes(Math.abs(collate));
}
