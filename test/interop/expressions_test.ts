/**
 * Random expressions, evaluated here in batches, row by row and as constants, and by TiDB's own evaluator
 * (test/interop/go/expressions, a module of 2021). Where the two are known to differ, a rule below says why.
 * @full
 */
import { spawnSync } from "node:child_process";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Prng } from "../../src/base/index.js";
import { type Signature, signatureOf } from "../../src/store/copr/expr/signature.js";
import { FLAG, TYPE } from "../../src/store/copr/field_type.js";
import {
  describe,
  evaluateBatch,
  evaluateConstants,
  evaluateRows,
  readable,
  requestLine,
} from "../support/copr/evaluate.js";
import { RandomExpressions, type RandomPlan } from "../support/copr/random_expressions.js";
import { TIKV_FUNCTIONS } from "../support/copr/signatures.js";
import { buildExpressions } from "../support/interop.js";
import { hasProgram, requires } from "../support/requires.js";
import { seedsFrom } from "../support/seeds.js";

const SEEDS = 2;
/** How deeply functions are nested. */
const DEPTHS = [1, 2] as const;
const PLANS_PER_FUNCTION = 2;
const COMPARED_LEAST = 3000;

/** Functions whose results nobody can foresee, or whose values the module of 2021 does not have. */
const UNCOMPARABLE = /^(SysDate|UUID|Rand|Vec)|VectorFloat32|DurationAsTime|Datetime$/;

/** Functions that answer otherwise than in 2021, or than TiDB does; rows of coprocessor.tsv test them. */
const CHANGED: readonly (readonly [names: RegExp, why: string])[] = [
  [/^Cast(Time|Duration|String)AsJson/, "documents have types for times and bytes"],
  [/^CastJsonAs(Int|Real|Decimal|Time|Duration)/, "only numbers and texts in documents are converted"],
  [/^CastRealAsInt/, "on the way to an unsigned integer TiKV rounds halves away from 0"],
  [/^Cast(Real|Decimal|Int)As(Time|Duration)/, "the fraction of a number belongs to its seconds"],
  [/^MultiplyInt$/, "one negative factor is out of the range of an unsigned product"],
  [/^(Add|Sub)Date(?!(Datetime|String)Int$)/, "amounts that are no integers are read as TiKV does"],
  [/^CastStringAs/, "binary constants are numbers of their bytes; a date is a duration that is cut"],
  [/^(Upper|Lower)$/, "binary text has no cases"],
  [/^JsonValidOthers/, "NULL stays NULL"],
  [/^JsonLength/, "a path that leads nowhere has no length"],
  [/^UnixTimestamp|^FromUnixTime/, "the range ends in the year 3001"],
];

/** Calls that differ, with TiDB's answer and ours, that are no rule of a function. */
const KNOWN: readonly (readonly [call: RegExp, why: string])[] = [
  [/-00-\d\d|-00[ :]/, "a date without a month or a day has no weeks, and does not move"],
  [/^\w+Date\w+Int\(.*(\d{16}|\.\d+ \/|\.\d+$)/, "amounts beyond 64 bits; the type says how many digits are shown"],
  [/\(.*\w\(.*ERROR$/, "all arguments are evaluated, and one fails"],
  [/^DivideReal.*ERROR \/ NULL$/, "a quotient that is too large is NULL"],
  [/CastRealAsJson\(\w+\(/, "the last digits of angles differ"],
  [/CastDurationAs\w+\(\w+\(/, "a duration shows the digits of its type"],
  [/(Upper|Lower)\(\w+\(/, "binary text has no cases, wherever it comes from"],
  [/(Plus|Minus|Multiply)Decimal\(.*9{60}/, "a result of more than 65 digits"],
  [/"\d+:00:00"|DateString\w+\(CastDurationAsString\(/, "read as a date, it has no month"],
  [/^(Ceil|Floor)IntToInt\(\w+\(/, "a signed argument of an unsigned result, which TiDB never plans"],
  [/=> PANIC/, "a bug of the module"],
  [/\(FromDays\(/, "days before the year 1 are the zero date"],
  [/\$\*\*/, "what may name several places answers an array"],
  [/Json\w+\(.*ERROR \/ NULL$/, "a path after a NULL is not read"],
  [/\(JsonRemoveSig\(.*NULL:.*=> ERROR /, "the same inside of another function"],
  [/9223372036854775807\.5/, "the next integer is out of range"],
];

const PUSHED = TIKV_FUNCTIONS.filter(({ isPushed, name }) => isPushed && !UNCOMPARABLE.test(name));
const signaturesOf = (functions: readonly { number: number }[]): Signature[] =>
  functions.map(({ number }) => signatureOf(number) as Signature);
const ALL = signaturesOf(PUSHED);
const UNCHANGED = signaturesOf(PUSHED.filter(({ name }) => !CHANGED.some(([names]) => names.test(name))));

function* plansOf(seed: number, signatures: readonly Signature[]): Generator<RandomPlan> {
  const random = new RandomExpressions(new Prng(BigInt(seed)), signatures);
  for (const signature of signatures) {
    for (let i = 0; i < PLANS_PER_FUNCTION; i++) {
      yield random.plan(signature, DEPTHS[i % DEPTHS.length] as number);
    }
  }
}

const withoutWarnings = (answer: string): string => answer.replace(/ \| .*/, "");
const isError = (answer: string): boolean => answer.startsWith("ERROR");

/** Constants of binary text are numbers of their bytes, and those of durations have all digits. */
const dependsOnConstants = ({ columns }: RandomPlan): boolean =>
  columns.some(({ type }) => type.tp === TYPE.duration || (type.flag & FLAG.binary) !== 0 || type.collate === -63);

/** Spells an answer as both sides do: digits of doubles, zeros of fractions, error codes differ. */
function spelled(answer: string): string {
  const value = readable(withoutWarnings(answer));
  if (isError(value)) return "ERROR";
  const real = /^real (.*)$/.exec(value)?.[1];
  if (real !== undefined) return `real ${Number(Number(real).toPrecision(13))}`;
  // DATE_ADD on text answers text here, a moment there.
  const moment = /^(?:datetime |")(\d{4}-\d\d-\d\d)(?: (\d\d:\d\d:\d\d)(\.\d+)?)?"?$/.exec(value);
  if (moment === null) return value;
  const [, date, clock = "00:00:00", fraction = ""] = moment;
  return `datetime ${date} ${clock}${fraction.replace(/\.?0+$/, "")}`;
}

test("batches, rows and constants agree", () => {
  for (const seed of seedsFrom(1, SEEDS)) {
    for (const plan of plansOf(seed, ALL)) {
      const rows = evaluateRows(plan);
      const batch = evaluateBatch(plan);
      if (rows.some(isError)) assert.ok(batch.every(isError), describe(plan.expr, plan, 0));
      else assert.equal(batch.map(withoutWarnings), rows.map(withoutWarnings), describe(plan.expr, plan, 0));
      if (!dependsOnConstants(plan)) assert.equal(evaluateConstants(plan), rows);
    }
  }
});

/** Asks TiDB's evaluator; its answers have one text a row. */
function askTidb(program: string, plans: readonly RandomPlan[]): { error?: string; rows: string[] }[] {
  const input = `${plans.map(requestLine).join("\n")}\n`;
  const run = spawnSync(program, { input, encoding: "utf8", maxBuffer: 2 ** 28 });
  assert.is(run.status, 0, run.stderr);
  return run.stdout
    .trim()
    .split("\n")
    .map((line) => JSON.parse(line));
}

const hasGo = requires("go", () => hasProgram("go"));
(hasGo ? test : test.skip)("TiDB's own evaluator agrees", async () => {
  const program = await buildExpressions();
  for (const seed of seedsFrom(1, SEEDS)) {
    const plans = [...plansOf(seed, UNCHANGED)];
    const answers = askTidb(program, plans);
    assert.is(answers.length, plans.length);
    const problems: string[] = [];
    let compared = 0;
    plans.forEach((plan, i) => {
      const { error, rows } = answers[i] as (typeof answers)[0];
      // The module of 2021 lacks the function.
      if (error !== undefined) return;
      evaluateRows(plan).forEach((own, row) => {
        const [here, there] = [spelled(own), spelled(rows[row] as string)];
        compared++;
        if (here === there) return;
        const problem = `${describe(plan.expr, plan, row)} => ${there} / ${here}`;
        if (!KNOWN.some(([what]) => what.test(problem))) problems.push(problem);
      });
    });
    assert.is(problems.join("\n"), "");
    assert.ok(compared > COMPARED_LEAST, `${compared} answers were compared`);
  }
});

test.run();
