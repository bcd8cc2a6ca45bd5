/**
 * Clients of others by TLS: the unmodified Go client for raw keys, and Debian's etcdctl.
 * @full
 * @timeout 600
 */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { TestAuthority } from "../support/certificates.js";
import { buildGo, runChecks } from "../support/interop.js";
import { startRutile } from "../support/process/rutile_process.js";
import { hasProgram, requires } from "../support/requires.js";

const CHECKS = 12;
const authority = new TestAuthority();
const server = authority.issue("server");
const client = authority.issue("client");
const flags = ["cacert", "cert", "key"] as const;
const paths = { cacert: client.ca, cert: client.cert, key: client.key };
const config = `[security]
ca-path = "${server.ca}"
cert-path = "${server.cert}"
key-path = "${server.key}"
cert-allowed-cn = ["client", "server"]
`;

test("client-go reads and writes by TLS", async () => {
  if (!requires("go", () => hasProgram("go"))) return;
  const program = await buildGo("current", "raw");
  const node = await startRutile({ config });
  try {
    const tls = flags.flatMap((flag) => [`-${flag}`, paths[flag]]);
    const args = ["-pd", node.ready.pd, "-keys", "5000", ...tls];
    const result = await runChecks(program, args);
    assert.equal(result.failed, [], node.output());
    assert.is(result.passed.length, CHECKS);
  } finally {
    await node.stop();
  }
});

test("etcdctl reads, writes and asks for the endpoint's state by TLS", async () => {
  if (!requires("etcdctl", () => hasProgram("etcdctl"))) return;
  const node = await startRutile({ config });
  const tls = flags.map((flag) => `--${flag}=${paths[flag]}`);
  const ctl = async (...args: string[]): Promise<string> => {
    const all = [`--endpoints=https://${node.ready.pd}`, ...tls, ...args];
    const env = { ...process.env, ETCDCTL_API: "3" };
    return (await promisify(execFile)("etcdctl", all, { env })).stdout.trim();
  };
  try {
    assert.is(await ctl("put", "a", "1"), "OK");
    assert.is(await ctl("get", "a", "--print-value-only"), "1");
    assert.match(await ctl("endpoint", "status"), /https:\/\/127\.0\.0\.1/);
  } finally {
    await node.stop();
  }
});

test.run();
