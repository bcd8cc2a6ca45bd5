/** Builds all check programs, ahead of the tests that run them: `node build/js/test/interop/build.js`. */
import { buildExpressions, buildGo, buildRust, buildTidb, buildYcsb } from "../support/interop.js";

for (const checks of ["txn", "raw"] as const) {
  for (const client of ["current", "tidb-8.5"] as const) await buildGo(client, checks);
}
await buildExpressions();
await buildGo("current", "pd");
await buildGo("current", "etcd");
await buildGo("current", "failover");
await buildRust();
await buildTidb();
await buildYcsb();
