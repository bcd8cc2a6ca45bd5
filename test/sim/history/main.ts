/** `node build/js/test/sim/history/main.js A..B` runs the seeds [A, B), and a single seed prints its story. */
import { runLives } from "../lives.js";
import { Life } from "./life.js";

await runLives((seed) => new Life(seed));
