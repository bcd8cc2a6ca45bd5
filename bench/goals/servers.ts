/** The servers of the table's sides. Each starts when a load first needs it, and serves all later loads. */
import type { Rutile } from "../../test/support/process/rutile.js";
import { startNode } from "../server/support/processes.js";
import { BINDINGS, type Binding, programOf } from "./options.js";
import type { Side } from "./rows.js";

export class Servers<Server extends { stop(): Promise<unknown> }> {
  private readonly started = new Map<string, Server>();

  /** Returns the server of a side; a side has one for each `purpose`. */
  async of(side: Side, purpose: string, start: () => Promise<Server>): Promise<Server> {
    const key = JSON.stringify([side.name, side.build, purpose]);
    const server = this.started.get(key) ?? (await start());
    this.started.set(key, server);
    return server;
  }

  async stop(): Promise<void> {
    await Promise.all([...this.started.values()].map((server) => server.stop()));
  }
}

/** Starts `rutile start` of a build with a binding. */
export function startBuild(build: string, binding: Binding, flags: readonly string[] = []): Rutile {
  return startNode(flags, {
    main: programOf(build),
    env: { RUTILE_ENGINE_BINDING: BINDINGS[binding] },
  });
}
