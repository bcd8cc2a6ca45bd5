/** Finds the handlers of errors in source text, and judges whether each lets a failed assertion out. */
import { COMMENT_OR_STRING } from "./sources.js";

interface Handler {
  /** Offsets of the handler. */
  readonly start: number;
  readonly end: number;
  /** The code whose errors it gets; empty if the text does not tell. */
  readonly guarded: string;
  /** The name of the error, and the handler's statements. Undefined if it is no function literal. */
  readonly literal?: { readonly name: string; readonly body: string };
  /** The function that is given in place of a literal. */
  readonly reference?: string;
}

/** A comment in a handler or up to MARKER_LINES above it, which says what becomes of assertions. */
const MARKER = /\/\/ Assertions: \S/;
const MARKER_LINES = 3;

/** Functions that throw a failed assertion, log it as an error, or hand the error itself to a caller. */
const TAKERS = [
  ...["rethrowAssertion", "fallbackTo", "raiseAssertion", "logAssertion", "reportedElsewhere"],
  ...["reject", "fail", "report", "throw", "throwToCaller", "tolerate", "onThrown", "onFatal", "exitFailed"],
].join("|");

/** Calls that run none of our code, besides those of imported packages. */
const FOREIGN_CALL = new RegExp(
  "^(?:(?:JSON|process|Intl|Buffer|Number|Uint8Array)\\.\\w+|\\w+pb(?:\\.\\w+)+\\.decode|UTF8\\.decode" +
    "|.*\\.(?:exec|test|trim|split|replace|slice|subarray|sort|isDirectory|isFile|toString)" +
    "|decodeURIComponent|BigInt|Number|RegExp|TextDecoder|Uint8Array|if|for|while)$",
);

/** Returns the offset of the bracket that matches the one at `from`, in either direction. */
function partnerOf(code: string, from: number): number {
  const step = "([{".includes(code[from] as string) ? 1 : -1;
  let depth = 0;
  for (let at = from; at >= 0 && at < code.length; at += step) {
    if ("([{".includes(code[at] as string)) depth++;
    else if (")]}".includes(code[at] as string)) depth--;
    if (depth === 0) return at;
  }
  throw new Error(`a bracket has no partner: ${code.slice(from, from + 80)}`);
}

/** Cuts code behind each place outside of brackets where `isEnd` holds. */
function cut(code: string, isEnd: (at: number) => boolean): string[] {
  const parts: string[] = [];
  let start = 0;
  for (let at = 0; at < code.length; at++) {
    if ("([{".includes(code[at] as string)) at = partnerOf(code, at);
    if (!isEnd(at)) continue;
    parts.push(code.slice(start, at + 1));
    start = at + 1;
  }
  return [...parts, code.slice(start)].filter((part) => part.trim() !== "");
}

function statementsOf(body: string): string[] {
  const goesOn = /^\s*(?:else\b|catch\b|finally\b|as\b|[;=:,.?])/;
  const isEnd = (at: number) => ";}".includes(body[at] as string) && !goesOn.test(body.slice(at + 1));
  return cut(body, isEnd).map((statement) => statement.trim());
}

function catchClause(code: string, start: number): Handler {
  const open = code.indexOf("{", start);
  const end = partnerOf(code, open);
  const name = /\((\w+)/.exec(code.slice(start, open))?.[1] ?? "";
  const close = code.lastIndexOf("}", start);
  const guarded = code.slice(partnerOf(code, close) + 1, close);
  return { start, end, guarded, literal: { name, body: code.slice(open + 1, end) } };
}

/** Returns the argument at `place` of the method whose dot is at `dot`, if the call has one. */
function callback(code: string, dot: number, place: number): Handler | undefined {
  const open = code.indexOf("(", dot);
  const end = partnerOf(code, open);
  const list = code.slice(open + 1, end);
  const given = cut(list, (at) => list[at] === ",");
  const text = given[place]?.trim().replace(/,$/, "");
  if (text === undefined) return undefined;
  const start = code.indexOf(text, open + given.slice(0, place).join("").length);
  const last = code.slice(0, dot).trimEnd().length - 1;
  const from = code[last] === ")" ? partnerOf(code, last) : dot;
  const callee = /[\w.#?]*$/.exec(code.slice(Math.max(0, from - 80), from))?.[0] ?? "";
  const guarded = from === dot ? "" : callee + code.slice(from, dot);
  const [head, name = ""] = /^(?:async )?\((\w*)[^)]*\)[^=]*=>\s*/.exec(text) ?? [];
  if (head === undefined) return { start, end, guarded, reference: text };
  const body = text.slice(head.length).replace(/^\{([\s\S]*)\}$/, "$1");
  return { start, end, guarded, literal: { name, body } };
}

function handlersIn(code: string): Handler[] {
  const found = code.matchAll(/\.(?:catch|then)\(|\bcatch\s*[({]|\bPromise\.(?:allSettled|any)\(/g);
  return [...found].flatMap(({ 0: text, index }) => {
    if (text.startsWith("catch")) return catchClause(code, index);
    if (text.startsWith("Promise")) return { start: index, end: index, guarded: "" };
    return callback(code, index, text === ".then(" ? 1 : 0) ?? [];
  });
}

/** Whether `guarded` only calls Node and libraries. `imported` are the names that come from those. */
function isForeign(guarded: string, imported: ReadonlySet<string>): boolean {
  const calls = [...guarded.matchAll(/([\w.#]+)\(/g)].map((call) => call[1] as string);
  const waitsForOthers = /\byield\b|\bawait (?![\w.]+\()/.test(guarded);
  const isOfOthers = (call: string): boolean => imported.has(call) || FOREIGN_CALL.test(call);
  return calls.length > 0 && !waitsForOthers && calls.every(isOfOthers);
}

/**
 * Follows an AssertionError through the statements of a handler. Returns whether it reaches one that
 * passes it on, before any that may leave the handler without it.
 */
function passesOn(name: string, body: string): boolean {
  const taken = new RegExp(
    `\\bthrow ${name};|\\bcause(?:: ${name})?\\s*[,}]|\\b(?:${TAKERS})\\((?:[^;]*, )?${name}\\s*[,)]` +
      `|\\bthrow [^;]*(?:[(,]\\s*${name}\\s*[,)]|: ${name};)(?<!errorMessage\\(${name}\\))`,
  );
  // Tests that no AssertionError passes, and the constants that hold their results.
  const kinds = [`${name} instanceof (?!Error\\b)\\w+`, `is[A-Z]\\w*\\(${name}\\)`, "[^&|!]*code ===.*"];
  const isKind = (test: string): boolean => new RegExp(`^(?:${kinds.join("|")})$`).test(test);
  const operands = (test: string, operator: string): string[] =>
    cut(test, (at) => test.startsWith(operator, at - 1)).map((it) => it.replace(/(&&|\|\|)$/, "").trim());
  const neverHolds = (test: string): boolean =>
    operands(test, "||").every((either) => operands(either, "&&").some(isKind));
  const alwaysHolds = (test: string): boolean =>
    operands(test, "||").some((either) =>
      operands(either, "&&").every(
        (it) => /code !==/.test(it) || neverHolds(/^!\((.*)\)$|^!(.*)$/s.exec(it)?.slice(1).join("") || "true"),
      ),
    );
  for (const statement of statementsOf(body)) {
    const [, constant, value = ""] = /^const (\w+) =\s*(.*);$/s.exec(statement) ?? [];
    if (constant !== undefined && neverHolds(value)) kinds.push(constant);
    let isCertain = true;
    if (statement.startsWith("if (") && !/\belse\b/.test(statement)) {
      const test = statement.slice("if (".length, partnerOf(statement, "if ".length)).trim();
      if (neverHolds(test)) continue;
      isCertain = alwaysHolds(test);
    }
    const passes = taken.test(statement);
    if (passes && isCertain) return true;
    if (!passes && /\b(?:return|continue|break|throw)\b/.test(statement)) return false;
  }
  return false;
}

function importedFromPackages(text: string): Set<string> {
  const lists = [...text.matchAll(/^import \{([^}]*)\} from "[^.]/gm)];
  return new Set(lists.flatMap((list) => list[1]?.match(/\w+/g) ?? []));
}

const REGEXP = /(?<=[(=,:?!&|]\s*|return )\/(?![/*])(?:\\.|\[(?:\\.|[^\]\\\n])*\]|[^/\\\n[])+\//;
const NO_CODE = new RegExp(`${COMMENT_OR_STRING.source}|${REGEXP.source}`, "g");

/** Returns the lines of the handlers in a file that may swallow a failed assertion. */
export function swallowingLines(text: string): number[] {
  const code = text.replace(NO_CODE, (match) => match.replace(/[^\n]/g, " "));
  const lines = text.split("\n");
  const lineOf = (offset: number): number => code.slice(0, offset).split("\n").length;
  const imported = importedFromPackages(text);
  const isSafe = ({ end, guarded, literal, reference = "", start }: Handler): boolean =>
    new RegExp(`(?:^|[.#])(?:${TAKERS})(?:$|\\()`).test(reference) ||
    (literal !== undefined && literal.name !== "" && passesOn(literal.name, literal.body)) ||
    isForeign(guarded, imported) ||
    MARKER.test(lines.slice(Math.max(0, lineOf(start) - 1 - MARKER_LINES), lineOf(end)).join("\n"));
  return handlersIn(code)
    .filter((handler) => !isSafe(handler))
    .map(({ start }) => lineOf(start));
}
