/** Processes of one build and binding, whose directories go when they stop. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { Rutile, type SpawnOptions } from "../../../test/support/process/rutile.js";
import { tmpDir } from "../../../test/support/tmp.js";
import { BINDINGS, type Binding, programOf } from "../../goals/options.js";
import { profilerFlags, usageOf } from "../../server/support/processes.js";

export interface OwnSide {
  readonly name: Binding;
  readonly build: string;
}

export class MemberProcesses {
  readonly directory = tmpDir("steady");
  private readonly running = new Set<Rutile>();

  constructor(private readonly side: OwnSide) {}

  /** Starts a command of `rutile` on the directory `name`. */
  spawn(name: string, args: readonly string[], options: SpawnOptions = {}): Rutile {
    const member = new Rutile([...args, "--data-dir", join(this.directory, name)], {
      ...options,
      main: programOf(this.side.build),
      nodeFlags: [...profilerFlags(), ...(options.nodeFlags ?? [])],
      env: { RUTILE_ENGINE_BINDING: BINDINGS[this.side.name], ...options.env },
    });
    this.running.add(member);
    void member.exited.then(() => this.running.delete(member));
    return member;
  }

  /** Returns PD's address. */
  async startPd(): Promise<string> {
    const pd = this.spawn("pd", ["pd", "--client-urls", "http://127.0.0.1:0"]);
    return (await pd.ready()).pd as string;
  }

  cpuUs(): number {
    return [...this.running].reduce((sum, { child }) => sum + usageOf(child.pid).cpuUs, 0);
  }

  async stop(): Promise<void> {
    // Only a process that stops in order writes its profile.
    const isProfiled = profilerFlags().length > 0;
    await Promise.all([...this.running].map((it) => (isProfiled ? it.stop() : it.kill())));
    rmSync(this.directory, { recursive: true, force: true });
  }
}
