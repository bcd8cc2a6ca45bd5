/** The warning before etcd's quota, where etcd refuses Status to PD's user, as 3.6.5 does. */
import { status } from "@grpc/grpc-js";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { err, NULL_METRICS } from "../../../../src/base/index.js";
import { EtcdLink } from "../../../../src/pd/server/election/etcd_link.js";
import { EtcdSpace } from "../../../../src/pd/server/election/etcd_space.js";
import { eventually } from "../../../support/eventually.js";
import { LogLines } from "../../../support/log_lines.js";
import { startTestPd } from "../../../support/pd/embedded.js";
import { FakeClock } from "../../../support/time/fake_clock.js";

/** Checks a member with these metrics until PD logs `message`, and once more; returns those lines. */
async function warnings(metrics: string, message: RegExp) {
  const etcd = await startTestPd({ deps: { metricsText: async () => metrics } });
  const endpoints = [etcd.pd.address];
  const link = new EtcdLink({ endpoints, prefix: "/", leaseMs: 3000, tls: undefined });
  link.status = async () => err({ status: status.PERMISSION_DENIED, message: "etcdserver: permission denied" });
  const logger = new LogLines();
  const space = new EtcdSpace(link, { clock: new FakeClock(), logger, metrics: NULL_METRICS });
  const found = () => logger.lines.filter((line) => message.test(line.message));
  try {
    // Each start then checks once, and sets no timer.
    space.stop();
    await eventually("a warning", () => space.start().then(() => found().length > 0));
    await space.start();
    return found().map(({ fields }) => fields);
  } finally {
    link.close();
    await etcd.stop();
  }
}

test("the size comes from etcd's metrics", async () => {
  const metrics = "etcd_mvcc_db_total_size_in_bytes 3e+06\netcd_server_quota_backend_bytes 4e+06\n";
  const lines = await warnings(metrics, /nears its quota/);
  assert.equal(
    lines.map((line) => [line.size_bytes, line.quota_bytes]),
    [[3e6, 4e6]],
  );
});

test("without them PD says that it cannot warn, and does not repeat that at once", async () => {
  const lines = await warnings("", /cannot see how full etcd is/);
  assert.equal(
    lines.map((line) => line.err),
    ["etcdserver: permission denied"],
  );
});

test.run();
