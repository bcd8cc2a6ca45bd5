/**
 * Answers to commands of BatchCommands that this store does not serve. A client cannot get
 * UNIMPLEMENTED for a single command of a batch, so each command gets its response message with the
 * error field that clients turn into an error of that request. Import is refused in the same way.
 */
import type { MethodName } from "../../../format/pb/index.js";
import { type Rpc, rpc } from "../rpc.js";

type TikvMethod = MethodName<"tikvpb.Tikv">;

/** How a response message reports an error. */
type ErrorField = "keyError" | "text";

const UNSUPPORTED: readonly (readonly [number, TikvMethod, ErrorField])[] = [
  [5, "KvImport", "text"],
  [11, "KvGC", "keyError"],
  [34, "RawCoprocessor", "text"],
];

function errorMessageOf(field: ErrorField, text: string): object {
  switch (field) {
    case "keyError":
      return { error: { abort: text } };
    case "text":
      return { error: text };
  }
}

/**
 * The entries of these commands: they decode the request, check the cluster id, and answer with the
 * error.
 */
export const UNSUPPORTED_RPCS: readonly Rpc[] = UNSUPPORTED.map(([cmd, method, field]) => {
  const message = errorMessageOf(field, `${method} is not supported`);
  return rpc(method, cmd, "unsupported", () => message as never);
});
