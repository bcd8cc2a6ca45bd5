/**
 * Upper and lower case. Each character changes by itself into one other, so a text keeps its number of
 * characters: ß stays ß. Source: tikv tidb_query_datatype/src/codec/collation/encoding.
 */

/** Letters that got their other case after the version of Unicode by which GB18030 changes cases. */
const GB18030_CASELESS =
  "\u025c\u0261\u0265\u0266\u026a\u026c\u0282\u0287\u029d\u029e\u037f\u03f3\u0526-\u052f" +
  "\u10c7\u10cd\u10d0-\u10ff\u13a0-\u13fd\u1c80-\u1cbf\u1d79\u1d7d\u1d8e\u2cf2\u2cf3\u2d27\u2d2d" +
  "\ua660\ua661\ua698-\ua69b\ua78d\ua790-\ua7ca\ua7f5\ua7f6\uab53\uab70-\uabbf" +
  "\u{104b0}-\u{104fb}\u{10c80}-\u{10cf2}\u{118a0}-\u{118df}\u{16e40}-\u{16e7f}\u{1e900}-\u{1e943}";
/** Second forms of small letters, such as the final sigma: in GB18030 their lower case is the first. */
const GB18030_VARIANTS = "\u00b5\u01c5\u01c8\u01cb\u01f2\u03c2\u03d0\u03d1\u03d5\u03d6\u03f0\u03f1\u03f5\u1e9b\u1fbe";

/** Characters that stay as they are, by charset: it lacks their other case. */
const NO_UPPER: Readonly<Record<string, RegExp>> = {
  gbk: /[àáèéêìíòóùúüāēěīńňōūǎǐǒǔǖǘǚǜ]/u,
  gb18030: new RegExp(`[${GB18030_CASELESS}${GB18030_VARIANTS}]`, "u"),
};
const NO_LOWER: Readonly<Record<string, RegExp>> = {
  gbk: /[ⅪⅫ]/u,
  gb18030: new RegExp(`[${GB18030_CASELESS}]`, "u"),
};

/** Greek letters with an iota below: their capital is one character, though `toUpperCase` makes two. */
const IOTA_BELOW = /[\u1f80-\u1f87\u1f90-\u1f97\u1fa0-\u1fa7\u1fb3\u1fc3\u1ff3]/u;

function upperOf(char: string): string {
  const upper = char.toUpperCase();
  if (upper.length === char.length) return upper;
  if (!IOTA_BELOW.test(char)) return char;
  const point = char.charCodeAt(0);
  return String.fromCharCode(point + (point < 0x1fb0 ? 8 : 9));
}

/** The lower case of İ is i, without the dot that `toLowerCase` adds. */
const lowerOf = (char: string): string => char.toLowerCase().slice(0, char.length);

function changed(text: string, kept: RegExp | undefined, change: (char: string) => string): string {
  let result = "";
  for (const char of text) result += kept?.test(char) === true ? char : change(char);
  return result;
}

const keptBy = (table: Readonly<Record<string, RegExp>>, charset: string): RegExp | undefined =>
  Object.hasOwn(table, charset) ? table[charset] : undefined;

export function upperCase(text: string, charset: string): string {
  return changed(text, keptBy(NO_UPPER, charset), upperOf);
}

export function lowerCase(text: string, charset: string): string {
  return changed(text, keptBy(NO_LOWER, charset), (char) =>
    lowerOf(charset === "gb18030" && GB18030_VARIANTS.includes(char) ? upperOf(char) : char),
  );
}
