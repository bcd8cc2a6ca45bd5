/**
 * Detects which of the processes that used a directory have ended, so that their locks and jobs are freed at once. When
 * in doubt, a process counts as alive, and its leases expire normally.
 *
 * PERSISTED in leases, with "-" for an unknown field:  PID@HOST BOOT SCOPE STARTED STORE
 */
import { readFileSync, readlinkSync } from "node:fs";
import { rethrowAssertion } from "../base/index.js";
import { type Presence, processName } from "../client/internal.js";
import { readOwnerFile } from "../rpc/ipc/index.js";

export interface ProcessMark {
  readonly name: string;
  /** Linux's boot id, which changes at each start of the machine. */
  readonly boot: string;
  /** The PID and time namespaces. Processes in one scope see each other under the same PIDs. */
  readonly scope: string;
  /** The start time of the process, which distinguishes processes that reuse a PID. */
  readonly started: string;
  /** Identifies one start of the store, if the process owned the directory itself. */
  readonly store: string;
}

/** The current state of this machine. */
export interface Machine {
  /** Returns the start time of the process with this PID, or undefined if there is none. */
  startOf(pid: number): string | undefined;
  /** Returns the id of the store instance that now serves the directory. */
  store(): string;
}

const UNKNOWN = "-";
/** How many characters of a boot id, and of a store's key, are kept. */
const ID_LENGTH = 20;
/** Indexes into the fields of /proc/PID/stat that follow the program's name. */
const [STATE_FIELD, THREADS_FIELD, STARTED_FIELD] = [0, 17, 19];

const hostIn = (name: string): string | undefined => name.split("@")[1];
const knownToDiffer = (a: string, b: string): boolean => a !== b && a !== UNKNOWN && b !== UNKNOWN;

/**
 * Returns true only if the process `other` has certainly ended, or the store that was its only access to the data has.
 */
export function hasEnded(other: ProcessMark, own: ProcessMark, machine: Machine): boolean {
  // A different boot id does not prove a restart, because a container may have its own boot id. With a different host
  // name too, the scope of `other` means nothing here.
  const isElsewhere = knownToDiffer(other.boot, own.boot) && hostIn(other.name) !== hostIn(own.name);
  const pid = Number.parseInt(other.name, 10);
  if (!isElsewhere && other.scope === own.scope && own.scope !== UNKNOWN && pid > 0) {
    // The store is not compared here: a live process may not have noticed yet that its store has failed.
    const started = machine.startOf(pid);
    return started === undefined || knownToDiffer(started, other.started);
  }
  return knownToDiffer(other.store, machine.store());
}

function orUnknown(read: () => string): string {
  try {
    return read();
  } catch (error) {
    rethrowAssertion(error);
    return UNKNOWN;
  }
}

/** A /proc that was mounted in another PID namespace describes other processes. */
const hasOwnProc = (): boolean => orUnknown(() => readlinkSync("/proc/self")) === `${process.pid}`;

function startOf(pid: number): string | undefined {
  try {
    process.kill(pid, 0);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ESRCH") return undefined;
  }
  const stat = hasOwnProc() ? orUnknown(() => readFileSync(`/proc/${pid}/stat`, "latin1")) : "";
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  // A zombie: the process has ended, but its parent has not collected the exit status.
  if (fields[STATE_FIELD] === "Z" && fields[THREADS_FIELD] === "1") return undefined;
  return fields[STARTED_FIELD] ?? UNKNOWN;
}

function ownScope(): string {
  if (process.platform !== "linux") return `${process.platform}:${hostIn(processName())}`;
  const numberOf = (kind: string): string => orUnknown(() => readlinkSync(`/proc/self/ns/${kind}`).replace(/\D/g, ""));
  // A time namespace shifts the start times that its processes read, so it is part of the scope.
  return numberOf("pid") === UNKNOWN ? UNKNOWN : `${numberOf("pid")}:${numberOf("time")}`;
}

function markOf(text: string): ProcessMark {
  const [name = "", boot = UNKNOWN, scope = UNKNOWN, started = UNKNOWN, store = UNKNOWN] = text.split(" ");
  return { name, boot, scope, started, store };
}

function thisProcess(): ProcessMark {
  const bootId = (): string => readFileSync("/proc/sys/kernel/random/boot_id", "latin1");
  const boot = orUnknown(() => bootId().slice(0, ID_LENGTH));
  const started = startOf(process.pid) ?? UNKNOWN;
  return { name: processName(), boot, scope: ownScope(), started, store: UNKNOWN };
}

/** `serves` returns whether the client's store runs in this process. Once it does, the client ends with that store. */
export function presenceIn(dir: string, serves: () => boolean): Presence {
  const store = (): string => readOwnerFile(dir)?.key.slice(-ID_LENGTH) ?? UNKNOWN;
  let own: ProcessMark | undefined;
  let ownStore: string | undefined;
  const mark = (): string => {
    own ??= thisProcess();
    if (serves()) ownStore ??= store();
    return `${own.name} ${own.boot} ${own.scope} ${own.started} ${ownStore ?? UNKNOWN}`;
  };
  return {
    mark,
    hasEnded: (other) => other !== mark() && hasEnded(markOf(other), markOf(mark()), { startOf, store }),
  };
}
