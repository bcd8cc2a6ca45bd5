/** Clients of a store that runs in a thread of this process. */
import { errorMessage, TikvError } from "../base/index.js";
import { type Client, ClientError, type ConnectOptions } from "../client/index.js";
import { checkedOptions, connectInside } from "../client/internal.js";
import { Link } from "../link/index.js";
import type { OpenOptions } from "./target.js";
import { type Lease, leaseNode } from "./thread.js";

type Keys = NonNullable<OpenOptions["config"]>;

/** The keys of the configuration for which the option apiVersion stands. */
const MODE_KEYS: Readonly<Record<string, Keys>> = {
  V1: { "storage.api-version": 1 },
  V2: { "storage.api-version": 2 },
};

/** Returns a client of the node on `path`, which it starts unless this process runs it already. */
export async function openEmbedded(
  path: string,
  config: Keys,
  options: ConnectOptions,
): Promise<Client> {
  const { log } = checkedOptions(options);
  const keys = { ...MODE_KEYS[options.apiVersion ?? "auto"], ...config };
  let lease: Lease | undefined;
  try {
    lease = await leaseNode(path, keys, log, options.signal);
    const store = { stampsWrites: true, ...lease };
    return await connectInside(new Link(lease.pipe), lease.keyMode, options, store);
  } catch (error) {
    await lease?.release();
    if (error instanceof ClientError || !(error instanceof TikvError)) throw error;
    throw new ClientError(error.code, errorMessage(error), { cause: error, remedy: "" });
  }
}
