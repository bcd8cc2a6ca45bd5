/** Lives of a continuous backup: `node build/js/test/sim/backup/main.js A..B`. */
import { runLives } from "../lives.js";
import { Life } from "./life.js";

await runLives((seed) => new Life(seed));
