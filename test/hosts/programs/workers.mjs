// Three workers of node:cluster count in the manual's shared directory; its owner is killed half-way.
import { rejects } from "node:assert/strict";
import cluster from "node:cluster";
import { once } from "node:events";
import { open } from "rutile";

if (cluster.isPrimary) {
  cluster.on("exit", (worker, code) => code && !worker.process.killed && process.exit(code));
  const count = async (worker) => {
    worker.send("count");
    return (await once(worker, "message"))[0];
  };
  const workers = [];
  for (let i = 0; i < 3; i++) {
    workers.push(cluster.fork());
    await once(workers[i], "message");
  }
  await rejects(open("./data"), { code: "RUTILE:Engine:Locked", message: /shared/ });
  const sums = await Promise.all(workers.map(count));
  const owner = workers.shift();
  owner.process.kill("SIGKILL");
  await once(owner, "exit");
  sums.push(...(await Promise.all(workers.map(count))));
  console.log(sums.sort().join(" "));
  cluster.disconnect();
} else {
  const { db } = await import("./db.mjs");
  process.on("message", async () => process.send(Number(await db.increment("workers"))));
  process.send("open");
}
