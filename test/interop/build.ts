/** Builds all check programs, ahead of the tests that run them: `node build/js/test/interop/build.js`. */
import {
  buildBrTool,
  buildEtcd,
  buildExpressions,
  buildGo,
  buildRust,
  buildTidb,
  buildYcsb,
  fetchJavaClient,
  hasJava,
} from "../support/interop.js";

async function buildAllGo(): Promise<void> {
  for (const checks of ["txn", "raw"] as const) {
    for (const client of ["current", "tidb-8.5"] as const) await buildGo(client, checks);
  }
  await buildExpressions();
  await buildGo("current", "pd");
  await buildGo("current", "etcd");
  await buildGo("current", "failover");
  await buildGo("current", "history");
  await buildGo("current", "calls");
  await buildEtcd();
  await buildTidb();
  await buildBrTool("br");
  await buildBrTool("tidb-lightning");
  await buildYcsb();
}

// Each compiler leaves a core idle while it fetches and links.
await Promise.all([buildAllGo(), buildRust(), hasJava() && fetchJavaClient()]);
