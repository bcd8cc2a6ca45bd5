/**
 * The calls of a PD whose only store runs beside it, on the same directory. Its data may name another
 * address. If a store answers there, this directory is a copy and that store serves the original: it
 * must neither count as a duplicate nor be told this PD's marks.
 */
import type { PdDeps } from "../deps.js";
import { callStore } from "./store_call.js";

export type StoreCalls = Pick<PdDeps, "callStore" | "probe">;

export function onlyStoreAt(own: string): StoreCalls {
  return {
    // Only a former address is ever probed.
    probe: async () => "other",
    callStore: async (address, ...call) =>
      address === own ? callStore(address, ...call) : "other",
  };
}
