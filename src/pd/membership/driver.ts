/** Feeds inputs to a host's state machine, and persists its decisions before anything acts on them. */
import { errorMessage, rethrowAssertion, TikvError } from "../../base/index.js";
import type { HostDeps, HostDisk } from "./ports.js";
import type { HostMachine } from "./rules/machine.js";
import { type HostFile, memberKey } from "./rules/memory.js";
import type { Ending, Inputs } from "./rules/phases.js";
import { isSame } from "./rules/roster.js";

const CODES = {
  removed: "RUTILE:Host:Removed",
  refused: "RUTILE:Host:Join",
  conflict: "RUTILE:Host:Conflict",
} as const;

export function errorOf({ kind, text }: Ending): TikvError {
  return new TikvError(CODES[kind], text);
}

export class Driver {
  /** The desired state of the roles. It differs from the file on disk only by updates about other hosts. */
  file: HostFile | undefined;
  private isEnded = false;

  /** `onChange` is called when the roles need reconciling. */
  constructor(
    readonly machine: HostMachine,
    readonly inputs: () => Inputs,
    private readonly disk: HostDisk,
    private readonly onChange: () => void,
    private readonly deps: HostDeps,
  ) {
    this.file = machine.file;
  }

  /** Gives the machine an input. Throws RUTILE:Engine:Io if the outcome cannot be saved. */
  tell<T>(input: (machine: HostMachine, inputs: Inputs) => T): T {
    const { machine } = this;
    const before = machine.phase.kind;
    const result = input(machine, this.inputs());
    this.save(machine.file);
    const { phase } = machine;
    if (phase.kind !== before) this.onChange();
    if (phase.kind === "ended" && !this.isEnded) {
      this.isEnded = true;
      if (phase.ending.kind === "conflict") this.disk.writeConflict(phase.ending.text);
      this.deps.onFatal(errorOf(phase.ending));
    }
    return result;
  }

  private save(file: HostFile | undefined): void {
    const { disk, file: before } = this;
    if (isSame(file, before)) return;
    const clusterId = file?.roster.clusterId ?? "";
    if (clusterId !== "" && before?.roster.clusterId === "") disk.noteCluster(clusterId);
    // A joining member starts without data.
    if (file?.seat !== undefined && file.token === undefined && before?.seat === undefined)
      disk.wipeMember(file.roster.epoch);
    const own = (it: HostFile | undefined): unknown =>
      it && { ...it, roster: [it.roster.clusterId, it.roster.epoch, memberKey(it)] };
    const isNews = this.machine.phase.kind === "running" && isSame(own(file), own(before));
    try {
      disk.writeFile(file);
    } catch (error) {
      rethrowAssertion(error);
      // A full disk must not stop a host over an update that the leader will send again.
      if (!isNews) throw error;
      this.deps.logger.warn("this host cannot save the list of hosts", {
        err: errorMessage(error),
      });
    }
    this.file = file;
    if (!isNews) this.onChange();
  }
}
