/** A PD that is named without a port is at 2379, for `rutile ctl` as for open(). */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { endpointsOf } from "../../../src/cli/ctl/arguments.js";
import { parseTarget } from "../../../src/client/options/target.js";

test("--pd adds the port where it is missing", () => {
  assert.equal(endpointsOf("10.0.0.1, http://pd/,https://pd.example.com,[::1],pd:1"), [
    "10.0.0.1:2379",
    "pd:2379",
    "https://pd.example.com:2379",
    "[::1]:2379",
    "pd:1",
  ]);
  for (const wrong of ["", "2379", "pd:", "pd:x", "pd:70000", "::1", "https://"])
    assert.throws(() => endpointsOf(wrong), /Expected HOST/, wrong);
});

test("a target of open() does so too", () => {
  assert.equal(parseTarget("rutile://10.0.0.1,10.0.0.2").pdEndpoints, [
    "10.0.0.1:2379",
    "10.0.0.2:2379",
  ]);
});

test.run();
