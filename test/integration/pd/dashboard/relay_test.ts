/**
 * `rutile ctl dashboard` outside the cluster's network, as beside docs/deploy/compose.yaml.
 * @full
 */
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { newSecretFile } from "../../../support/certificates.js";
import { eventually } from "../../../support/eventually.js";
import { Rutile } from "../../../support/process/rutile.js";

test("the dashboard comes from the PD of --pd if the leader's advertised address cannot be reached", async () => {
  const wall = createServer((socket) => socket.destroy()).listen(0, "127.0.0.1");
  await once(wall, "listening");
  const secret = ["--secret-file", newSecretFile()];
  const advertised = ["--advertise-client-urls", `127.0.0.1:${(wall.address() as AddressInfo).port}`];
  const pd = new Rutile(["pd", "--memory", "--client-urls", "127.0.0.1:0", ...advertised, ...secret]);
  const { pd: address } = await pd.ready();
  const page = new Rutile(["ctl", "--pd", `${address}`, "--timeout", "60", ...secret, "dashboard"], {
    isServer: false,
  });
  try {
    const [url] = await eventually("the address", () => /^http:\S+(?=\n)/.exec(page.stdout));
    assert.match(await (await fetch(url)).text(), "<title>Rutile</title>");
    assert.is((await fetch(`${url}api/overview`)).status, 200);
    const longestKeys = ["start", "end", "prefix"].map((name) => `${name}=${"61".repeat(8192)}`);
    assert.is((await fetch(`${url}api/overview?${longestKeys.join("&")}`)).status, 200);
  } finally {
    await Promise.all([page.kill(), pd.kill()]);
    wall.close();
  }
});

test.run();
