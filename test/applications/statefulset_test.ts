/**
 * docs/deploy/kubernetes.yaml: a kube-apiserver accepts it, and its pods live through restarts with new addresses.
 * @full
 * @timeout 900
 * @cluster
 */
import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { json } from "node:stream/consumers";
import { fileURLToPath } from "node:url";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { freePort } from "../support/free_ports.js";
import { etcdPresent } from "../support/hosts/machines.js";
import { Rutile } from "../support/process/rutile.js";
import { Subprocess } from "../support/process/subprocess.js";
import { requires } from "../support/requires.js";
import { tmpDir } from "../support/tmp.js";
import { textOf } from "../tidy/sources.js";
import { ApiServer } from "./api_server.js";
import { testWith } from "./installed.js";

const PATHS: Readonly<Record<string, string>> = {
  Service: "services",
  PodDisruptionBudget: "/apis/policy/v1/namespaces/default/poddisruptionbudgets",
  StatefulSet: "/apis/apps/v1/namespaces/default/statefulsets",
};
const PODS = fileURLToPath(new URL("pods.js", import.meta.url));
const canMount = (): boolean => spawnSync("unshare", ["-Urm", "true"]).status === 0;
const check = etcdPresent() && requires("unshare", canMount) ? testWith("kubernetes") : test.skip;

/** Returns the last object of the manifest, as the server has understood it. */
async function accepted(): Promise<unknown> {
  const pd = new Rutile(["pd", "--data-dir", tmpDir("pd"), "--client-urls", "127.0.0.1:0"]);
  const server = new ApiServer(await freePort(), [(await pd.ready()).pd as string]);
  let last: unknown;
  try {
    await server.ready();
    for (const document of textOf("docs/deploy/kubernetes.yaml").split(/^---$/m)) {
      const path = PATHS[/^kind: (\w+)/m.exec(document)?.[1] ?? ""];
      const response = await server.open("POST", `${path}?fieldValidation=Strict`, document);
      last = await json(response);
      assert.is(response.statusCode, 201, JSON.stringify(last));
    }
  } finally {
    await server.kill();
    await pd.kill();
  }
  return last;
}

check("the StatefulSet is valid, and outlives restarts that change its addresses", async () => {
  const dir = tmpDir("pods");
  writeFileSync(join(dir, "set.json"), JSON.stringify(await accepted()));
  writeFileSync(join(dir, "hosts"), "127.0.0.1 localhost\n");
  writeFileSync(join(dir, "nsswitch.conf"), "hosts: files\n");
  // The pods get a file of names of their own, which stands for the cluster's DNS.
  const script = 'mount --bind hosts /etc/hosts && mount --bind nsswitch.conf /etc/nsswitch.conf && exec "$@"';
  const line = ["-Urm", "sh", "-c", script, "pods", process.execPath, PODS];
  const pods = new Subprocess(["unshare", ...line], { cwd: dir, stdio: ["ignore", "inherit", "pipe"] });
  assert.is(await pods.ended, 0, pods.stderr);
});

test.run();
