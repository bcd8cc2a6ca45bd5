/** The advice that `rutile ctl` rewrites is what the client says. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ADVICE } from "../../../src/cli/ctl/flags/advice.js";
import { ROOT } from "../../support/interop.js";
import { filesBelow } from "../../tidy/sources.js";

test("each phrase is still one of the client", () => {
  const paths = ["src/base/error_codes.ts", "src/rpc/tls/explain.ts", ...filesBelow("src/client", ".ts")];
  const source = paths.map((path) => readFileSync(join(ROOT, path), "utf8")).join("");
  assert.equal(
    ADVICE.filter(([phrase]) => !source.includes(phrase)),
    [],
  );
});

test.run();
