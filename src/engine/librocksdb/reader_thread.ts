/** A thread of readers.ts. It answers one job at a time, from snapshots that the event loop keeps open. */

import { parentPort, workerData } from "node:worker_threads";
import { assert } from "../../base/index.js";
import { AnswerWriter, decodeNeeds, type NeedAt } from "../cold/need.js";
import { serveNeeds } from "../cold/serve.js";
import type { LentSnapshot } from "../types.js";
import { loadLibrocksdb } from "./api.js";
import { throughExitGate } from "./exit_gate.js";
import { openLentSnapshot } from "./snapshot.js";

const { db, library, path } = workerData as Omit<LentSnapshot, "snapshot">;
const port = parentPort;
assert(port !== null, "this program is a thread");
// Before the first job, whose time is taken for that of the disk.
throughExitGate(() => loadLibrocksdb(library));

port.on("message", (job: Uint8Array) => {
  const startedMs = performance.now();
  const needs = decodeNeeds(job);
  const answers = new AnswerWriter();
  for (let from = 0, to = 0; from < needs.length; from = to) {
    const { snapshot } = needs[from] as NeedAt;
    while (needs[to]?.snapshot === snapshot) to++;
    const lent = openLentSnapshot({ db, library, path, snapshot });
    serveNeeds(lent, needs.slice(from, to), answers);
    lent.close();
  }
  const bytes = answers.finish(performance.now() - startedMs);
  port.postMessage(bytes, [bytes.buffer]);
});
