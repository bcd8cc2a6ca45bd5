// A thread that has a directory open is terminated, once at rest and once while it writes.
import { once } from "node:events";
import { mkdtempSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { isMainThread, parentPort, Worker, workerData } from "node:worker_threads";
import { open } from "rutile";

if (isMainThread) {
  const options = { config: { "engine.binding": process.argv[2] } };
  const leaveOpen = async (writes, restMs = 0) => {
    const directory = mkdtempSync("thread-");
    const worker = new Worker(new URL(import.meta.url), { workerData: { directory, options, restMs, writes } });
    await once(worker, "message");
    await worker.terminate();
    return directory;
  };
  await leaveOpen(true);
  // A store at rest writes now and then, so a thread may end during a write all the same.
  let db;
  for (let tries = 1; db === undefined; tries++) {
    // `shared` waits until the directory is free.
    db = await open(await leaveOpen(false, 300 * tries ** 3), { ...options, shared: true }).catch((error) => {
 if (tries === 3) throw error;
});
  }
  console.log(await db.text.get("key"));
  await db.close();
} else {
  const db = await open(workerData.directory, workerData.options);
  await db.put("key", "kept");
  // The first reads of the disk start a thread, which takes seconds on a busy machine. A put does not wait for them.
  await db.count();
  await sleep(workerData.restMs);
  parentPort.postMessage("written");
  while (workerData.writes) await db.put("more", new Uint8Array(100_000));
}
