/**
 * A script of SQL statements, each of which ends with ";" at the end of a line. A line
 * "-- error 1062" before a statement says that it has to fail, and how. With "-- error 0 or 1193" that depends on
 * the version of TiDB.
 */
import { readFileSync } from "node:fs";
import * as assert from "uvu/assert";
import type { SqlClient, SqlRow } from "./client.js";

/** What a statement of a script answered: rows, or the number of an error. */
export interface Answer {
  readonly sql: string;
  readonly rows: readonly SqlRow[];
  readonly error: number;
}

/** Runs a script and returns all answers; throws at the first statement that fails unlike it should. */
export async function runScript(client: SqlClient, path: string): Promise<Answer[]> {
  const answers: Answer[] = [];
  for (const part of readFileSync(path, "utf8").split(/;$/m)) {
    const sql = part.replace(/^--.*$/gm, "").trim();
    if (sql === "") continue;
    const expected = (/^-- error (.+)$/m.exec(part)?.[1] ?? "0").split(" or ").map(Number);
    const { rows, error, message } = await attempt(client, sql);
    assert.ok(expected.includes(error), `${sql}\nerror ${error}, expected ${expected}: ${message}`);
    answers.push({ sql, rows, error });
  }
  return answers;
}

async function attempt(
  client: SqlClient,
  sql: string,
): Promise<{ rows: readonly SqlRow[]; error: number; message: string }> {
  try {
    return { rows: await client.rows(sql), error: 0, message: "" };
  } catch (error) {
    const { errno, message } = error as { errno?: number; message: string };
    if (errno === undefined) throw error;
    return { rows: [], error: errno, message };
  }
}

/** Compares each index of each table of the current database with the rows. */
export async function checkTables(client: SqlClient): Promise<void> {
  const tables = await client.rows("show full tables where table_type = 'BASE TABLE'");
  assert.ok(tables.length > 0);
  for (const [table] of tables) await client.run(`admin check table \`${table}\``);
}
