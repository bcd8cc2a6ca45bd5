/** `rutile ctl usage` with raw keys, in each key mode. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { runCtl } from "../../support/client/ctl.js";
import { KEY_MODES } from "../../support/key_modes.js";
import { startTxnCluster } from "../../support/txn/cluster.js";

for (const mode of ["V1", "V1TTL", "V2"] as const) {
  test(`${mode}: raw keys have their own rows, without the long values of transactions`, async () => {
    const { cluster } = await startTxnCluster({ stores: 1, config: KEY_MODES[mode] });
    const ctl = async (...args: string[]): Promise<string> => {
      const { code, error, out } = await runCtl("--pd", cluster.pdEndpoints.join(), ...args);
      assert.is(code, 0, error);
      return out;
    };
    const usage = async (...args: string[]): Promise<string[]> =>
      JSON.parse(await ctl("--json", "usage", ...args)).map((row: object) => Object.values(row).join(" "));
    try {
      for (const key of ["a/1", "a/3", "b"]) await ctl("put", "--no-txn", key, "12345");
      const raw = ["a/ prefix 2 16 false true", "b key 1 6 false true"];
      assert.equal(await usage(), raw);
      if (mode === "V1TTL") return;
      await ctl("put", "--txn", "a/2", "v".repeat(1000));
      const txn = ["a/ prefix 1 1003 false"];
      assert.equal(await usage(), [...txn, ...raw]);
      assert.equal([await usage("--txn"), await usage("--no-txn")], [txn, raw]);
      assert.match(await ctl("usage"), /^size +keys +type +prefix\n.* txn +a\/\n.* raw +a\//);
    } finally {
      await cluster.stop();
    }
  });
}

test.run();
