/** Builds the check programs ahead of the tests that run them: `node build/js/test/interop/build.js [--gate]`. */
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

async function buildForGate(): Promise<void> {
  await buildGo("current", "raw");
  await buildGo("current", "history");
  await buildTidb();
}

async function buildAllGo(): Promise<void> {
  await buildForGate();
  for (const checks of ["txn", "raw"] as const) {
    for (const client of ["current", "tidb-8.5"] as const) await buildGo(client, checks);
  }
  await buildExpressions();
  await buildGo("current", "pd");
  await buildGo("current", "etcd");
  await buildGo("current", "failover");
  await buildGo("current", "calls");
  await buildEtcd();
  await buildBrTool("br");
  await buildBrTool("tidb-lightning");
  await buildYcsb();
}

if (process.argv.includes("--gate")) await buildForGate();
// Each compiler leaves a core idle while it fetches and links.
else await Promise.all([buildAllGo(), buildRust(), hasJava() && fetchJavaClient()]);
