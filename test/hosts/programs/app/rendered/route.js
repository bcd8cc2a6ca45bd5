import { db } from "../../db.mjs";

/** Answers with the process that has rendered each page. */
export async function GET() {
  const pairs = await db.json.scan({ prefix: ["rendered"] }).toArray();
  return Response.json(Object.fromEntries(pairs.map(({ key, value }) => [key[1], value])));
}
