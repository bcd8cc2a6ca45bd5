// large.mjs PD: writes and reads values larger than HTTP/2's windows, after pauses in which a link's rate falls.
import { ok } from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { setTimeout } from "node:timers/promises";
import { connect } from "rutile/client";

const client = await connect(process.argv[2], { connectTimeoutMs: 60_000, timeoutMs: 60_000, requestTimeoutMs: 60_000 });
for (const bytes of [3_000_000, 100_000, 3_000_000]) {
  const value = randomBytes(bytes);
  await client.put("large", value);
  await setTimeout(1100);
  ok(value.equals(await client.get("large")));
}
await client.close();
