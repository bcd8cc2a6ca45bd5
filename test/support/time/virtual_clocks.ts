/** Replaces the clocks of this process when it loads. Import it before `src`, which keeps the `Date.now` it finds. */
import { performance } from "node:perf_hooks";

const monotonicMs = Math.ceil(performance.now());

export const virtualClocks = { monotonicMs, wallLeadMs: Date.now() - monotonicMs };

Date.now = () => virtualClocks.wallLeadMs + virtualClocks.monotonicMs;
performance.now = () => virtualClocks.monotonicMs;
