// Each backup opens and closes several connections.
import { open } from "rutile";

const db = await open("./backed-up", { config: { "engine.binding": "rocksdb" } });
await db.put("key", "value");
let pairs = 0;
for (let i = 0; i < 50; i++) pairs += (await db.backup(`./backed-up-${i}`)).pairs;
await db.close();
console.log(`${pairs} pairs`);
