/** Ids in JSON from requests and from storage: a number, or its digits. PURE. */
import { U64_MAX } from "../../base/index.js";
import type { StoreDescriptor } from "./store_info.js";

/** The id of a store, a region or a peer. */
export type Id = StoreDescriptor["id"];

/**
 * Returns the id; undefined if it is not a u64. From 2^53 on it is rounded: no store or region has such
 * an id, and answers show the text that was given.
 */
export function parseId(given: unknown): Id | undefined {
  if (typeof given === "number") return Number.isSafeInteger(given) && given >= 0 ? given : undefined;
  if (typeof given !== "string" || !/^[0-9]{1,20}$/.test(given)) return undefined;
  return BigInt(given) <= U64_MAX ? Number(given) : undefined;
}
