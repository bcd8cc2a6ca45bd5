/** Runs test files in one process, one after the other: `node together.js FILE…`. See jobs.ts. */
import { basename } from "node:path";
import { run } from "uvu/run";

// uvu puts "file:///" before each path.
await run(
  process.argv.slice(2).map((file) => ({ name: basename(file, ".js"), file: file.slice(1) })),
);
