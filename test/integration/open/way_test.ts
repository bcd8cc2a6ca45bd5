/**
 * The way of a small call does not grow by a tenth unnoticed. Whoever shortens it lowers its figure here.
 * @full
 * @timeout 900
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { run } from "../../../bench/open/way.js";

/** Without Node's own calls, which differ between its versions. */
const COUNTS = {
  "open_get: calls outside Node": 635,
  "open_put: calls outside Node": 1855,
  "open_transaction: calls outside Node": 3130,
  "server_raw_put: calls outside Node": 1505,
  "server_put: calls outside Node": 2295,
};

test("no count of `npm run bench -- open/way` has grown by a tenth", async () => {
  const reports = await run({ mode: "real" });
  const changed = Object.entries(COUNTS).flatMap(([name, known]) => {
    const count = reports.find((report) => report.name === name)?.median ?? 0;
    return count > known / 2 && count < known * 1.1 ? [] : `${name}: ${count}, and it was ${known}`;
  });
  assert.equal(changed, []);
});

test.run();
