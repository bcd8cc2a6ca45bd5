/**
 * 20,000 calls at once, against a model. The adapters pass their calls on to the client, and get fewer.
 *
 * @variants PLACE=directory,memory,server
 * @full
 */
import { overlapSuite } from "../../support/open/overlap/suite.js";

overlapSuite((_, face) => [
  { calls: face === "client" ? 20_000 : 4000, keys: 20_000, bytes: 300 },
  { calls: 1000, keys: 1000, bytes: 300, closes: true },
]).run();
