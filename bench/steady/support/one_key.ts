/**
 * A program, because a process can load only one binding: `one_key.js BINDING VERSIONS` lets GC collect one key,
 * and prints its Sample. An operation is a version.
 */
import type { EngineBinding } from "../../../src/engine/index.js";
import { collectGarbage } from "../../gc/worker.js";
import type { Sample } from "../../goals/rows.js";

const WARM_UP_VERSIONS = 20_000;
const [binding, versions] = [process.argv[2] as EngineBinding, Number(process.argv[3])];

await collectGarbage(binding, 1, Math.min(versions, WARM_UP_VERSIONS));
const { cpuUs, metrics, seconds } = await collectGarbage(binding, 1, versions);
if (metrics.deleted.write !== versions - 1) throw new Error(`GC deleted ${metrics.deleted.write} versions`);
const sample: Sample = { perSecond: versions / seconds, serverUs: cpuUs / versions, clientUs: 0 };
console.log(JSON.stringify(sample));
