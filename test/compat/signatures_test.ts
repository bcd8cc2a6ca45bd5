/** Every function that TiKV has is here, under its number. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import "../../src/store/copr/expr/build.js";
import { signatureOf } from "../../src/store/copr/expr/signature.js";
import { TIKV_FUNCTIONS } from "../support/copr/signatures.js";

const COUNT = 507;

test("all functions of TiKV are defined", () => {
  const missing = TIKV_FUNCTIONS.filter(({ number, name }) => signatureOf(number)?.name !== name);
  assert.equal(missing, []);
  assert.is(TIKV_FUNCTIONS.length, COUNT);
});

test.run();
