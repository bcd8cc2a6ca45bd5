/**
 * Lives of hosts: `node build/js/test/sim/hosts/main.js A..B` runs the seeds [A, B), and a single seed prints
 * its story.
 */
import { runLives } from "../lives.js";
import { Life } from "./copies.js";

await runLives((seed) => new Life(seed));
