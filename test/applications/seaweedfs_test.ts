/**
 * The unmodified TiKV store of SeaweedFS's filer, with the client-go that it asks for.
 * @full
 * @timeout 1200
 * @cluster
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { buildFiler } from "../support/interop.js";
import { testWith } from "./installed.js";
import { underKills } from "./kills.js";

testWith("seaweedfs")("the filer store loses no file while stores and PD are killed", async () => {
  // A key begins with the SHA-1 of its folder. That of /archive begins with 0x17, that of /inbox with 0x47.
  const boundary = Uint8Array.of(0x30);
  const result = await underKills({ command: await buildFiler(), args: [], boundary });
  assert.equal(result, { passed: ["files", "removal of a folder"], failed: [] });
});

test.run();
