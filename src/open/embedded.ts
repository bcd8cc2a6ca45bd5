/**
 * Clients of a store that runs in this process. All clients of one directory share its node: the first
 * starts it, and the last one that is closed stops it.
 */
import { isDeepStrictEqual } from "node:util";
import { errorMessage, type Logger, TikvError } from "../base/index.js";
import { type Client, ClientError, type ConnectOptions } from "../client/index.js";
import { checkedOptions, connectInside, invalidArgument } from "../client/internal.js";
import { type EmbeddedNode, embeddedConfig, embeddedDir, startEmbedded } from "../node/internal.js";
import { IN_MEMORY, type OpenOptions } from "./target.js";

type Keys = NonNullable<OpenOptions["config"]>;

interface SharedNode {
  readonly keys: Keys;
  readonly starting: Promise<EmbeddedNode>;
  started?: EmbeddedNode;
  clients: number;
  /** Set when the last client has left, or the node has failed: it takes no new clients then. */
  stopping: Promise<void> | undefined;
}

/** By the real path of the directory. An entry stays until the directory is free again. */
const nodes = new Map<string, SharedNode>();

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
    lease = await leaseNode(path, keys, log);
    const { node, release } = lease;
    return await connectInside(node.pdAddress, node.keyMode, options, {
      failed: node.failed,
      release,
    });
  } catch (error) {
    await lease?.release();
    if (error instanceof ClientError || !(error instanceof TikvError)) throw error;
    throw new ClientError(error.code, errorMessage(error), { cause: error, remedy: "" });
  }
}

interface Lease {
  readonly node: EmbeddedNode;
  /** Idempotent. */
  readonly release: () => Promise<void>;
}

async function leaseNode(path: string, keys: Keys, log: Logger): Promise<Lease> {
  const config = embeddedConfig(keys);
  if (path === IN_MEMORY) {
    const node = await startEmbedded("", config, log);
    return { node, release: node.stop };
  }
  const dir = embeddedDir(path);
  await Promise.all([...nodes.values()].map(stopIfDisplaced));
  while (nodes.get(dir)?.stopping !== undefined) await nodes.get(dir)?.stopping;
  const shared = nodes.get(dir) ?? share(dir, keys, startEmbedded(dir, config, log));
  if (Object.keys(keys).length > 0 && !isDeepStrictEqual(keys, shared.keys)) {
    const what = `${dir} is open in this process with another config or apiVersion`;
    throw invalidArgument(`${what}; give the same or none, or close the other clients first`);
  }
  shared.clients++;
  let released: Promise<void> | undefined;
  const leave = async (): Promise<void> => {
    if (--shared.clients === 0) await stop(dir, shared);
  };
  return { node: await shared.starting, release: () => (released ??= leave()) };
}

/** A node whose directory has left its path must neither serve that path nor lock the new one. */
async function stopIfDisplaced(shared: SharedNode): Promise<void> {
  if (shared.stopping === undefined) shared.started?.checkPlace();
  if (shared.started?.failed.aborted) await shared.stopping;
}

function share(dir: string, keys: Keys, starting: Promise<EmbeddedNode>): SharedNode {
  const shared: SharedNode = { keys, starting, clients: 0, stopping: undefined };
  nodes.set(dir, shared);
  starting.then(
    (node) => {
      shared.started = node;
      node.failed.addEventListener("abort", () => void stop(dir, shared));
    },
    () => nodes.delete(dir),
  );
  return shared;
}

function stop(dir: string, shared: SharedNode): Promise<void> {
  shared.stopping ??= shared.starting
    .then((node) => node.stop())
    .finally(() => void nodes.delete(dir));
  return shared.stopping;
}
