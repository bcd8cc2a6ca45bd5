#!/usr/bin/env node
/**
 * The entry of `rutile`. It checks Node's version before anything else is loaded, because an old
 * version would fail later, with an error that does not name the reason.
 */
import module from "node:module";
import { nodeProblem } from "../base/os/internal.js";

const problem = nodeProblem(process.versions);
if (problem !== undefined) {
  console.error(`rutile: ${problem}`);
  process.exitCode = 1;
} else {
  // Saves a sixth of a start. NODE_DISABLE_COMPILE_CACHE=1 turns it off.
  module.enableCompileCache();
  const { run } = await import("./program.js");
  await run(process.argv.slice(2));
}
