/** Differences that are TiDB's own. Each has a name, and evidence that is collected for the query at hand. */
import { type Answer, isPanic, isSameAnswer, ROUNDING } from "./answers.js";
import type { Query } from "./queries.js";
import type { Table } from "./tables.js";

/** A query to which the two servers answer differently. */
export interface Case {
  readonly query: Query;
  /** TiDB on Rutile. */
  readonly got: Answer;
  /** TiDB on its embedded store. */
  readonly known: Answer;
  /** TiDB when it computes all by itself, from a scan of the embedded store's table. */
  readonly computed: Answer;
  /** Has TiDB compute `select list` in the same way, for each row of the table. */
  readonly compute: (list: string) => Promise<Answer>;
  /** Has TiDB compute another query of the table in the same way. */
  readonly recompute: (sql: string) => Promise<Answer>;
}

interface Excuse {
  readonly name: string;
  readonly holds: (given: Case) => boolean | Promise<boolean>;
}

const OUT_OF_RANGE = 1690;

const LIKE = /(\w+) like '([^'\\]*)'/g;

/** Returns a condition that matches the bytes of a column against a pattern of LIKE. */
function likeOnBytes(column: string, pattern: string): string {
  const wildcards: Readonly<Record<string, string>> = { _: "..", "%": "(..)*" };
  const parts = [...pattern].map((each) => wildcards[each] ?? Buffer.from(each).toString("hex").toUpperCase());
  const bytes = `hex(${column}) regexp '^${parts.join("")}$'`;
  return `if(collation(${column}) = 'binary', ${bytes}, ${column} like '${pattern}')`;
}

const EXCUSES: readonly Excuse[] = [
  {
    name: "TiDB computes Rutile's answer from the rows, and its embedded store another",
    holds: ({ computed, got }) => isSameAnswer(got, computed),
  },
  {
    name: "TiDB's own code panics, in its embedded store and when it computes from the rows",
    holds: ({ computed, got, known }) => got.errno === 0 && isPanic(known) && isPanic(computed),
  },
  {
    name: "bytes in a JSON document are an opaque value, which TiDB learned in 6.3",
    holds: async ({ compute, query: { jsonTexts = [] } }) => {
      if (jsonTexts.length === 0) return false;
      const { rows } = await compute(jsonTexts.map((text) => `collation(${text})`).join(", "));
      return rows[0]?.includes("binary") === true;
    },
  },
  {
    name: "it sends constant bytes as it sends the literal x'61', which is a number for TiKV too",
    holds: async ({ compute, query: { numberTexts = [] } }) => {
      for (const text of numberTexts) {
        const { rows } = await compute(`distinct collation(${text}), hex(${text})`);
        if (rows.length === 1 && rows[0]?.[0] === "binary") return true;
      }
      return false;
    },
  },
  {
    name: "it parts equal times of two types, or equal decimals of two scales, into two groups",
    holds: async ({ got, query: { byCastKeys, sql }, recompute }) =>
      byCastKeys !== undefined && byCastKeys !== sql && isSameAnswer(got, await recompute(byCastKeys)),
  },
  {
    name: "its LIKE reads bytes as UTF-8, and computes Rutile's answer from their digits",
    holds: async ({ got, query: { sql }, recompute }) => {
      const inBytes = sql.replace(LIKE, (_, column, pattern) => likeOnBytes(column, pattern));
      return inBytes !== sql && isSameAnswer(got, await recompute(inBytes));
    },
  },
  {
    name: "a sum of doubles differs by the rounding of its terms",
    holds: async ({ compute, computed, got, known, query: { terms = [] } }) => {
      if (terms.length === 0) return false;
      const { rows } = await compute(terms.map((term) => `${term} + 0e0`).join(", "));
      const slack = ROUNDING * rows.flat().reduce((sum, term) => sum + Math.abs(Number(term)), 0);
      return isSameAnswer(got, known, slack) || isSameAnswer(got, computed, slack);
    },
  },
  {
    name: "a value is out of range for TiDB too, in a row for which it need not compute it",
    holds: async ({ compute, got, query: { calls = [] } }) =>
      got.errno === OUT_OF_RANGE && calls.length > 0 && (await compute(calls.join(", "))).errno === OUT_OF_RANGE,
  },
];

/** Returns the name of the first excuse that holds. */
export async function excuseOf(given: Case): Promise<string | undefined> {
  for (const { holds, name } of EXCUSES) if (await holds(given)) return name;
  return undefined;
}

/** A plan with which TiDB answers wrongly on any real store. */
interface PlanFault {
  readonly name: string;
  readonly concerns: (table: Table, sql: string) => boolean;
  /** Whether a line of EXPLAIN shows it. */
  readonly shows: (line: string) => boolean;
}

const PLAN_FAULTS: readonly PlanFault[] = [
  {
    // No request of the coprocessor is involved. The embedded store rewrites all rows to format 2.
    name: "its point get takes the weights in a clustered key for the text of a row of format 1",
    concerns: ({ hasOldRowsUnderWeights }) => hasOldRowsUnderWeights,
    shows: (line) => line.includes("Point_Get"),
  },
  {
    // A store reads such a column as NULL, so that any rows may be the first.
    name: "it asks the store for the first rows by a virtual column",
    concerns: ({ columns }) => columns.some(({ generated }) => generated?.endsWith("virtual")),
    shows: (line) => /TopN.*cop\[tikv\].*\.g\b/.test(line),
  },
  {
    // Those rows come in the order of their handles. The embedded store groups by hash in any case.
    name: "it asks the store to group the rows of an index lookup as if they were sorted",
    concerns: (_, sql) => sql.includes(" group by "),
    shows: (line) => /StreamAgg_\d+\(Probe\).*cop\[tikv\].*group by/.test(line),
  },
];

/** Returns the name of the first fault in the plan of a statement; asks for the plan only if it may have one. */
export async function planFaultOf(
  table: Table,
  sql: string,
  ask: (query: Query) => Promise<Answer>,
): Promise<string | undefined> {
  const faults = PLAN_FAULTS.filter(({ concerns }) => concerns(table, sql));
  if (faults.length === 0) return undefined;
  const plan = await ask({ sql: `explain ${sql}`, isOrdered: true });
  const lines = plan.rows.map((row) => row.join(" "));
  return faults.find(({ shows }) => lines.some(shows))?.name;
}
