/**
 * All sequences of three or four calls on a key, with another's commit in each gap, against a model.
 *
 * @full
 * @variants ISOLATION=snapshot,serializable,readCommitted
 * @timeout 1200
 */
import { test } from "uvu";
import { open } from "../../../src/open/index.js";
import { NO_DEADLINES } from "../../support/client/cluster.js";
import { checkSequences, MODES } from "../../support/open/sequences.js";

for (const mode of MODES.filter(({ isolation }) => isolation === process.env.ISOLATION)) {
  for (const length of [3, 4]) {
    test(`${length} calls: ${mode.isolation}, pessimistic ${mode.pessimistic}`, async () => {
      const db = (await open(":memory:", NO_DEADLINES)).text;
      await checkSequences(db, mode, length).finally(() => db.close());
    });
  }
}

test.run();
