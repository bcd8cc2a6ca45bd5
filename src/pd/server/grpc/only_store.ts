/**
 * The calls of a PD whose only store runs beside it, on the same directory. Its data may name another
 * address. If a store answers there, this directory is a copy and that store serves the original: it
 * must neither count as a duplicate nor be told this PD's marks.
 */
import type { Link } from "../../../rpc/link/index.js";
import type { PdDeps } from "../deps.js";

/** `link` leads to the store whose address is `own`. */
export function onlyStoreAt(own: string, link: Link): Pick<PdDeps, "callStore" | "probe"> {
  return {
    // Only a former address is ever probed.
    probe: async () => "other",
    callStore: async (address, path, request, { signal, timeoutMs }) => {
      if (address !== own) return "other";
      const reply = await link.call(path, request, timeoutMs, signal);
      return reply.ok ? reply.value : "other";
    },
  };
}
