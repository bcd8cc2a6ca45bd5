/**
 * All sequences of one or two calls on a key, in each place. sequences_long_test.ts has the longer ones.
 *
 * @full
 * @variants PLACE=directory,server,librocksdb,cluster
 */
import { test } from "uvu";
import { open } from "../../../src/open/index.js";
import { usePlace } from "../../support/open/places.js";
import { checkSequences, MODES } from "../../support/open/sequences.js";

const { each, name, options, target } = usePlace();

each(`transactions of each isolation and mode do what the model does: ${name}`, async () => {
  const db = (await open(target(), options())).text;
  try {
    for (const mode of MODES) for (const length of [1, 2]) await checkSequences(db, mode, length);
  } finally {
    await db.close();
  }
});

test.run();
