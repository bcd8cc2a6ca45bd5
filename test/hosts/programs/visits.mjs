// A directory on the bundled engine takes a guest, is backed up, and opens again in the same process.
import { deepEqual } from "node:assert/strict";
import { fork, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync } from "node:fs";
import { open } from "rutile";

const [, program, visited] = process.argv;
const directory = visited ?? mkdtempSync("visited-");
const options = { shared: true, config: { "engine.binding": "rocksdb" } };
const db = await open(directory, options);
await db.increment("visits");
if (visited === undefined) {
  // GUEST is the command line of another host.
  const [host, ...flags] = JSON.parse(process.env.GUEST ?? "[]");
  const guest = host ? spawn(host, [...flags, program, directory], { stdio: "inherit" }) : fork(program, [directory]);
  deepEqual(await once(guest, "exit"), [0, null]);
  await db.backup(`${directory}-backup`);
  await db.close();
  const again = await open(directory, options);
  console.log(`${await again.increment("visits")} visits`);
  await again.close();
} else {
  await db.close();
}
