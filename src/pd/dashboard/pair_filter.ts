/**
 * Which pairs contain what somebody has typed. People search for what the dashboard shows, which for arrays and decoded
 * values is not what is stored, and they do not repeat its case, quotes or layout. PURE.
 */
import { utf8Decode } from "../../base/index.js";
import { arrayKeyText } from "../../format/codec/index.js";
import { spellingsOf, typedText } from "./typed_keys.js";
import { searchedText } from "./values.js";

/** A character that is decoded and printed counts as this many searched bytes. It is a guess. */
const DECODING_COST = 8;
const SPACE_AT_PUNCTUATION = /(?<=[[\]{}:,]) | (?=[[\]{}:,])/g;

/** Returns the form in which texts are compared. */
function folded(text: string): string {
  return text
    .toLowerCase()
    .replace(/['`‘’‚“”„]/g, '"')
    .replace(/\s+/g, " ")
    .replace(SPACE_AT_PUNCTUATION, "");
}

function includes(bytes: Uint8Array, part: Uint8Array): boolean {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).indexOf(part) >= 0;
}

export class PairFilter {
  /** The work so far, in bytes that could have been searched with it. */
  costBytes = 0;
  private readonly spellings: readonly Uint8Array[];
  private readonly texts: readonly string[];

  /** Every pair contains empty bytes. */
  constructor(typed: Uint8Array) {
    this.spellings = spellingsOf(typed);
    const text = typedText(typed);
    // Stored text is never normalized: that takes quadratic time on a run of combining marks.
    const forms = text === undefined ? [] : [text, text.normalize("NFC"), text.normalize("NFD")];
    this.texts = [...new Set(forms.map(folded))];
  }

  fits(key: Uint8Array, value: Uint8Array): boolean {
    this.costBytes += key.length + value.length;
    if (this.spellings.some((part) => includes(key, part) || includes(value, part))) return true;
    if (this.texts.length === 0) return false;
    const decoded = searchedText(key, value) ?? "";
    this.costBytes += DECODING_COST * decoded.length;
    const shown = [arrayKeyText(key) ?? utf8Decode(key), utf8Decode(value), decoded];
    return shown.map(folded).some((text) => this.texts.some((part) => text.includes(part)));
  }
}
