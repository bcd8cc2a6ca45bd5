/** Recognizes advice after which a reader would lose a data directory. */

const PLACE = "(director(y|ies)|folders?|--data-dir)";
const DESTROY = "(delete|remove|wipe|erase|clear|discard|empty)";
const DISPOSES = new RegExp(
  [
    String.raw`\b${DESTROY} (its|this|that|the|their|these|those)( [\w']+){0,2} ${PLACE}`,
    String.raw`\b(and|or|then) ${DESTROY} (it|theirs)\b|, empty theirs|${PLACE} can (then )?be deleted`,
    String.raw`\b(start|join|bootstrap|give)\b[^.;]*\b(empty|new|fresh|another) ${PLACE}`,
    String.raw`\bmove [^.;]{0,30}aside`,
  ].join("|"),
  "i",
);
const KEEPS = /\bkeep (it|them|this|their|the (old )?directory)\b/i;

/** Returns whether `text` advises deleting, emptying or replacing a directory, and does not say to keep it. */
export function advisesDisposal(text: string): boolean {
  return DISPOSES.test(text) && !KEEPS.test(text);
}
