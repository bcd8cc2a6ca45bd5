/**
 * The nodes of this thread. All clients of one directory share its node: the first starts it, and the
 * last one that leaves stops it. A reader that finds no such node gets one for itself.
 */
import { sep } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { NULL_LOGGER, reportedElsewhere, TikvError } from "../../base/index.js";
import { prepareEngine } from "../../engine/index.js";
import { readOwnerFile } from "../../rpc/ipc/index.js";
import { type EmbeddedHooks, type EmbeddedNode, startEmbedded } from "../embedded.js";
import { awaitRestore, restoreBeforeStart } from "../restore/before_start.js";
import { embeddedConfig, embeddedDir, type ProgramKeys } from "./program.js";
import type { LeaseRequest, SentLine } from "./protocol.js";
import { type LineSink, sendingLogger } from "./sent_log.js";

export interface NodeClient extends Pick<LeaseRequest, "clock" | "isReadOnly" | "keys" | "path"> {
  /** The oldest client that has one gets the node's log. */
  readonly log: LineSink | undefined;
  /** If none has a log, the oldest client that has this gets the warnings and errors of backup and engine. */
  readonly warn: LineSink | undefined;
  /** Counts for the client that starts the node. */
  readonly makeWay: EmbeddedHooks["makeWay"];
}

export interface NodeLease {
  readonly starting: Promise<EmbeddedNode>;
  /** Call it once. */
  release(): Promise<void>;
}

/** A node stays here until its directory is free again. */
const nodes = new Set<SharedNode>();

class SharedNode {
  readonly clients = new Set<NodeClient>();
  readonly starting: Promise<EmbeddedNode>;
  /** Fails the node, also during its start. */
  readonly failure = new AbortController();
  /** Set when the last client has left, or the node has failed: it takes no new clients then. */
  stopping: Promise<void> | undefined;
  started: EmbeddedNode | undefined;
  readonly isReadOnly: boolean;

  constructor(
    readonly dir: string,
    readonly keys: ProgramKeys,
    config: ReturnType<typeof embeddedConfig>,
    { clock, isReadOnly, makeWay }: NodeClient,
  ) {
    this.isReadOnly = isReadOnly;
    const nowMs = clock && ((): number => Number(Atomics.load(clock, 0)));
    const logger = sendingLogger((level, component) => this.sinkFor(level, component));
    nodes.add(this);
    const beforeStart: EmbeddedHooks["beforeStart"] =
      makeWay === undefined && !isReadOnly ? (dirs, env) => restoreBeforeStart(dirs, config, env) : undefined;
    const hooks = { beforeStart, failure: this.failure, isReadOnly, makeWay, nowMs };
    this.starting = startEmbedded(dir, config, logger, hooks);
    this.starting.then(
      (node) => {
        this.started = node;
      },
      // Assertions: the clients await `starting`.
      () => this.stop(),
    );
    this.failure.signal.addEventListener("abort", () => void this.stop());
  }

  async leave(client: NodeClient): Promise<void> {
    if (this.clients.size === 1 || this.stopping !== undefined) await this.stop();
    this.clients.delete(client);
  }

  /** A node whose directory has left its path must neither serve that path nor lock the new one. */
  async stopIfDisplaced(): Promise<void> {
    if (this.stopping === undefined) this.started?.checkPlace();
    if (this.failure.signal.aborted) await this.stopping;
  }

  private sinkFor(level: SentLine["level"], component: unknown): LineSink | undefined {
    const clients = [...this.clients];
    const isDanger = (level === "warn" || level === "error") && (component === "backup" || component === "engine");
    const { log } = clients.find((it) => it.log) ?? {};
    return log ?? (isDanger ? clients.find((it) => it.warn)?.warn : undefined);
  }

  private stop(): Promise<void> {
    this.stopping ??= this.starting.then((node) => node.stop(), reportedElsewhere).finally(() => nodes.delete(this));
    return this.stopping;
  }
}

function nodeOn(dir: string): SharedNode | undefined {
  return dir === "" ? undefined : [...nodes].find((node) => node.dir === dir && !node.isReadOnly);
}

/** Adds a client to the node on its path, which starts unless it runs already. Throws TikvError. */
export async function joinNode(client: NodeClient): Promise<NodeLease> {
  const { isReadOnly, keys, path } = client;
  const config = embeddedConfig(keys);
  const dir = path === "" ? "" : embeddedDir(path, isReadOnly);
  // The engine's thread starts while this one prepares the node. A guest of another process needs none.
  if (dir !== "" && readOwnerFile(dir) === undefined)
    prepareEngine({ binding: config.values["engine.binding"], library: config.values["engine.library"] });
  if (dir !== "") await Promise.all([...nodes].map((node) => node.stopIfDisplaced()));
  // A node that starts looks for a restore by itself.
  if (client.makeWay === undefined && nodeOn(dir)?.started !== undefined)
    await awaitRestore(dir, { logger: NULL_LOGGER });
  while (nodeOn(dir)?.stopping !== undefined) await nodeOn(dir)?.stopping;
  const node = nodeOn(dir) ?? new SharedNode(dir, keys, config, client);
  if (Object.keys(keys).length > 0 && !isDeepStrictEqual(keys, node.keys)) {
    const what = `${dir} is open in this process with a different config or apiVersion`;
    const text = `${what}; pass the same options or omit them, or close the other clients first`;
    throw new TikvError("RUTILE:Client:InvalidArgument", text);
  }
  node.clients.add(client);
  return { starting: node.starting, release: () => node.leave(client) };
}

/** Fails the node whose directory an uncaught error names; all nodes if it names none. */
export function failNodes(error: unknown): void {
  const named = [...nodes].filter(({ dir }) => dir !== "" && String(error).includes(dir + sep));
  for (const node of named.length > 0 ? named : nodes) node.failure.abort(error);
}
