/** A program: `closer.js PATH` opens an engine, counts one up, prints the synced count, and closes; for ever. */
import { MIB, utf8, utf8Decode } from "../../../src/base/index.js";
import { openEngine } from "../../../src/engine/index.js";
import { bindingOfEnvironment } from "./harness.js";

const options = {
  path: process.argv[2] as string,
  binding: bindingOfEnvironment(),
  blockCacheBytes: MIB,
  writeBufferBytes: MIB,
  flushAtClose: true,
  onFatal: () => process.exit(1),
};

for (;;) {
  const engine = await openEngine(options);
  const count = Number(utf8Decode(engine.get("default", utf8("count")) ?? utf8("0"))) + 1;
  const batch = engine.newWriteBatch();
  batch.put("default", utf8("count"), utf8(`${count}`));
  await engine.write(batch, { sync: true });
  console.log(count);
  await engine.close();
}
