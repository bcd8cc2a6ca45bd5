/** Reads a store's metrics: how many commands of each kind, and how long they took. PURE. */
import type { CommandLoad, StoreLoad } from "./web/types.js";

const COUNTS = "tikv_storage_command_total";
const SECONDS = "tikv_scheduler_command_duration_seconds";
const CPU = "process_cpu_seconds_total";
const MEMORY = "process_resident_memory_bytes";
/** prom-client counts CPU, the total too, when this is read. */
const CPU_USER = "process_cpu_user_seconds_total";

/** What to ask a store for; one that knows no `name[]` sends all of its metrics. */
export const LOAD_PATH = `/metrics?${[COUNTS, SECONDS, CPU_USER, CPU, MEMORY]
  .map((name) => `name[]=${name}`)
  .join("&")}`;

const SAMPLE = /^([a-z_]+)(?:\{(.*)\})? ([^ ]+)$/;

/** Returns the value of a label; those read here need no escapes. */
function labelOf(labels: string, name: string): string | undefined {
  return new RegExp(`(?:^|,)${name}="([^"]*)"`).exec(labels)?.[1];
}

/** Returns the part of StoreLoad that is in the metrics. */
export function loadOf(metrics: string): Omit<StoreLoad, "id"> {
  const counts = new Map<string, number>();
  const buckets = new Map<string, [number, number][]>();
  const single = new Map<string, number>();
  for (const line of metrics.split("\n")) {
    const [, name = "", labels = "", text = ""] = SAMPLE.exec(line) ?? [];
    if (name === CPU || name === MEMORY) single.set(name, Number(text));
    if (name !== COUNTS && name !== `${SECONDS}_bucket`) continue;
    const type = labelOf(labels, "type") ?? "";
    if (name === COUNTS) counts.set(type, Number(text));
    else {
      const bound = Number(labelOf(labels, "le")?.replace("+Inf", "Infinity"));
      if (Number.isFinite(bound)) pushTo(buckets, type, [bound, Number(text)]);
      else pushTo(buckets, type, [Number.MAX_VALUE, Number(text)]);
    }
  }
  const commands: Record<string, CommandLoad> = {};
  for (const type of new Set([...counts.keys(), ...buckets.keys()])) {
    const times = buckets.get(type) ?? [];
    commands[type] = { count: counts.get(type) ?? times.at(-1)?.[1] ?? 0, buckets: times };
  }
  return { commands, cpuSeconds: single.get(CPU) ?? 0, memoryBytes: single.get(MEMORY) ?? 0 };
}

function pushTo<T>(lists: Map<string, T[]>, name: string, item: T): void {
  const list = lists.get(name);
  if (list === undefined) lists.set(name, [item]);
  else list.push(item);
}
