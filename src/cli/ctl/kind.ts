/** Which kind of keys a command of `rutile ctl` uses: the kind that its flags name, or else the cluster's default. */

import { InvalidArgumentError } from "commander";
import { TikvError } from "../../base/index.js";
import type { ApiVersionName } from "../../client/index.js";
import type { ClientConfig } from "../../client/internal.js";
import { storeMode } from "../../tools/import_export/index.js";

export const TXN_HELP = "transactional keys, as open() uses (default, unless the store has only raw keys)";
export const NO_TXN_HELP = "raw keys";

export interface KindFlags {
  /** True with --txn, false with --no-txn, undefined without either. */
  readonly txn?: boolean | undefined;
}

/** Returns the `txn` of a command that takes --at, which selects transactional keys as --txn does. */
export function namedTxn({ at, txn }: KindFlags & { readonly at?: unknown }): boolean | undefined {
  if (at === undefined) return txn;
  if (txn === false) throw new InvalidArgumentError("raw keys have no versions; omit --at or --no-txn");
  return true;
}

export function unknownKinds(cause: TikvError): TikvError {
  const text = "cannot find out which kinds of keys the cluster has (--txn or --no-txn names the kind)";
  return new TikvError(cause.code, `${text}: ${cause.message}`, { cause });
}

/** Returns whether a command uses transactional keys. `known`: the mode of the stores, if it has been asked for. */
export async function usesTxn(config: ClientConfig, { txn }: KindFlags, known?: ApiVersionName): Promise<boolean> {
  if (txn !== undefined) return txn;
  // Only raw keys have column families, and `--cf default` names one too.
  if (config.cf) return false;
  const { defaultKind } = await import("../../client/internal.js");
  const mode = known ?? (await storeMode(config));
  try {
    return (await defaultKind(config, mode)) === "txn";
  } catch (error) {
    if (!(error instanceof TikvError) || error.code === "RUTILE:Client:InvalidArgument") throw error;
    throw unknownKinds(error);
  }
}
