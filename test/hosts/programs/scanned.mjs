// A directory opens while its CURRENT is held open, as a virus scanner does.
import { closeSync, mkdtempSync, openSync } from "node:fs";
import { join } from "node:path";
import { open } from "rutile";

const directory = mkdtempSync("scanned-");
const first = await open(directory);
await first.put("k", "kept");
await first.close();
const held = openSync(join(directory, "pd", "CURRENT"));
setTimeout(() => closeSync(held), 2500);
const again = await open(directory);
console.log(await again.text.get("k"));
await again.close();
