/**
 * Finds the sections of a 64-bit little-endian ELF library, and changes symbols. Source: the System V ABI,
 * "Sections" and "Symbol Table".
 */

const MAGIC = 0x464c457f;
const SECTION_TABLE_OFFSET = 0x28;
const SECTION_ENTRY_BYTES = 0x3a;
const SECTION_COUNT = 0x3c;
const DYNAMIC_SYMBOLS = 11;
const SYMBOL_BYTES = 24;
const RELOCATIONS = 4;
const RELOCATION_BYTES = 24;
/** Bindings in the upper half of st_info. A unique symbol must stay shared between libraries. */
const BIND_GLOBAL = 1;
const BIND_WEAK = 2;
const UNDEFINED = 0;
const VISIBILITY_HIDDEN = 2;

interface Section {
  readonly type: number;
  readonly offset: number;
  readonly size: number;
  /** The section that this one refers to. */
  readonly link: number;
}

/**
 * Hides the defined dynamic symbols for which `match` returns true, in place, so that references
 * inside the library bind to them. Returns how many it has hidden; throws if the bytes are not such
 * a library.
 */
export function hideSymbols(bytes: Buffer, match: (name: string) => boolean): number {
  let hidden = 0;
  for (const { at, isDefined, name } of symbolsOf(bytes)) {
    const bind = bytes.readUInt8(at + 4) >> 4;
    if (!isDefined || (bind !== BIND_GLOBAL && bind !== BIND_WEAK) || !match(name)) continue;
    bytes[at + 5] = VISIBILITY_HIDDEN;
    hidden++;
  }
  return hidden;
}

/**
 * Makes the library import `to` in place of `from`. The table of names cannot grow, so the new name
 * overwrites that of a C++ symbol which the library defines and never looks up.
 */
export function renameImport(bytes: Buffer, from: string, to: string): void {
  const symbols = symbolsOf(bytes);
  const lookedUp = new Set<number>();
  for (const { offset, size, type } of sectionsOf(bytes)) {
    if (type !== RELOCATIONS) continue;
    for (let at = offset; at < offset + size; at += RELOCATION_BYTES) lookedUp.add(bytes.readUInt32LE(at + 12));
  }
  // A name may be stored as the end of another.
  const isAlone = ({ name, nameAt }: DynamicSymbol): boolean =>
    bytes[nameAt - 1] === 0 &&
    symbols.filter((it) => nameAt <= it.nameAt && it.nameAt <= nameAt + name.length).length === 1;
  const spare = symbols.find(
    (it, i) =>
      it.isDefined && !lookedUp.has(i) && it.name.startsWith("_Z") && it.name.length > to.length && isAlone(it),
  );
  const imported = symbols.find(({ isDefined, name }) => !isDefined && name === from);
  if (spare === undefined || imported === undefined) throw damagedBinary(`${from} cannot be replaced`);
  // The spare symbol keeps its first letter, so that it does not define the import.
  bytes.write(`${to}\0`, spare.nameAt + 1, "latin1");
  bytes.writeUInt32LE(bytes.readUInt32LE(spare.at) + 1, imported.at);
}

/** `at` and `nameAt` are offsets in the file. */
interface DynamicSymbol {
  readonly at: number;
  readonly nameAt: number;
  readonly name: string;
  readonly isDefined: boolean;
}

function symbolsOf(bytes: Buffer): DynamicSymbol[] {
  if (bytes.length < 64 || bytes.readUInt32LE(0) !== MAGIC || bytes[4] !== 2 || bytes[5] !== 1) {
    throw damagedBinary("it is not a 64-bit little-endian ELF file");
  }
  const sections = sectionsOf(bytes);
  const symbols = sections.find(({ type }) => type === DYNAMIC_SYMBOLS);
  const names = symbols && sections[symbols.link];
  if (symbols === undefined || names === undefined) throw damagedBinary("it has no symbol table");
  return Array.from({ length: symbols.size / SYMBOL_BYTES }, (_, i) => {
    const at = symbols.offset + i * SYMBOL_BYTES;
    const nameAt = names.offset + bytes.readUInt32LE(at);
    const name = bytes.toString("latin1", nameAt, bytes.indexOf(0, nameAt));
    return { at, nameAt, name, isDefined: bytes.readUInt16LE(at + 6) !== UNDEFINED };
  });
}

/** Returns the error for a library that cannot be adapted; callers add a code. */
export function damagedBinary(why: string): Error {
  return new Error(`the prebuilt library cannot be adapted: ${why}`);
}

function sectionsOf(bytes: Buffer): Section[] {
  const table = Number(bytes.readBigUInt64LE(SECTION_TABLE_OFFSET));
  const entryBytes = bytes.readUInt16LE(SECTION_ENTRY_BYTES);
  return Array.from({ length: bytes.readUInt16LE(SECTION_COUNT) }, (_, i) => {
    const at = table + i * entryBytes;
    return {
      type: bytes.readUInt32LE(at + 4),
      offset: Number(bytes.readBigUInt64LE(at + 0x18)),
      size: Number(bytes.readBigUInt64LE(at + 0x20)),
      link: bytes.readUInt32LE(at + 0x28),
    };
  });
}
