/**
 * A cluster that is only slow has no dead members and no broken links.
 * @alone
 */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { err, ok } from "../../../../src/base/index.js";
import type { Driver } from "../../../../src/pd/membership/driver.js";
import type { Call, HostNetwork } from "../../../../src/pd/membership/ports.js";
import { HostSurvey } from "../../../../src/pd/membership/survey.js";
import { Slowness } from "../../../../src/pd/server/election/slowness.js";
import { StoreSurvey } from "../../../../src/pd/server/tolerance/store_survey.js";
import { storeOf } from "../../../support/page/served.js";

const ANSWER_MS = 2600;

test("patience grows with the second delay, has a bound, and ends a minute later", () => {
  const slowness = new Slowness(1500);
  const after = (beganMs: number, ms: number): number => {
    slowness.note(beganMs, beganMs + ms);
    return slowness.patience(beganMs + ms);
  };
  assert.equal([after(0, 5000), after(10_000, 750), after(20_000, 5000)], [1, 2, 3]);
  assert.is(slowness.patience(85_000), 1);
});

test("a slow store counts as silent only while PD itself is quick", async () => {
  const slow = createServer((_, response) => setTimeout(() => response.end("[]"), ANSWER_MS));
  await once(slow.listen(0, "127.0.0.1"), "listening");
  const store = storeOf(1, `127.0.0.1:${(slow.address() as AddressInfo).port}`);
  const healthWith = async (patience: number) => {
    const survey = new StoreSurvey(
      () => 0,
      undefined,
      () => patience,
    );
    return (await survey.run([store]))[0]?.health;
  };
  try {
    assert.equal(await Promise.all([1, 3].map(healthWith)), ["silent", "answers"]);
  } finally {
    slow.closeAllConnections();
    slow.close();
  }
});

/** Returns the survey of host `id`, of three voters whose every answer takes ANSWER_MS. */
function surveyOf(id: string): HostSurvey {
  const hosts = ["a", "b", "c"].map((it) => {
    const addresses = { address: `${it}:1`, peerAddress: `${it}:2`, storeAddress: `${it}:3` };
    return { id: it, seat: "voter", state: "up", ...addresses };
  });
  const reportOf = (of: string) => ({ host: hosts.find((it) => it.id === of), roster: { hosts } });
  const others = () => hosts.filter((it) => it.id !== id);
  const machine = { report: () => reportOf(id), others };
  const driver = { machine, inputs: () => ({ monotonicMs: 0 }), tell: () => {} };
  const network = {
    reaches: async (_role: string, _address: string, timeoutMs: number) => timeoutMs > ANSWER_MS,
    meet: async ([other = ""]: string, { isProbing, probeMs }: Call, timeoutMs: number) => {
      if (timeoutMs <= ANSWER_MS) return err("late");
      const links = isProbing ? await surveyOf(other).links(probeMs) : undefined;
      return ok({ report: reportOf(other), links });
    },
  };
  return new HostSurvey(driver as unknown as Driver, network as unknown as HostNetwork);
}

test("the leader passes its patience on to the hosts that try their links", async () => {
  const brokenWith = async (patience: number) =>
    (await surveyOf("a").facts(0, patience)).map(({ host, unreached }) => [host, unreached.length]);
  assert.equal(await brokenWith(1), [["a", 6]]);
  assert.equal(await brokenWith(2), [
    ["a", 0],
    ["b", 0],
    ["c", 0],
  ]);
});

test.run();
