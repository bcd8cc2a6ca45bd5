/**
 * Tells which of the processes that have used a directory have ended, so that their locks and jobs are free at once.
 * In doubt a process counts as living, and its leases run out.
 *
 * PERSISTED in leases, with "-" for what is unknown:  PID@HOST BOOT SCOPE STARTED STORE
 */
import { readFileSync, readlinkSync } from "node:fs";
import { rethrowAssertion } from "../base/index.js";
import { type Presence, processName } from "../client/internal.js";
import { readOwnerFile } from "../rpc/ipc/index.js";

export interface ProcessMark {
  readonly name: string;
  /** Linux gives each start of a machine an id. */
  readonly boot: string;
  /** Processes of one scope know each other by the same ids. */
  readonly scope: string;
  /** Tells apart the processes that have had one id. */
  readonly started: string;
  /** The run of the store, if the process has served the directory itself. */
  readonly store: string;
}

/** What this machine says at the moment. */
export interface Machine {
  /** Returns when the process of an id has started; undefined if there is none. */
  startOf(pid: number): string | undefined;
  /** Returns the run of the store that serves the directory. */
  store(): string;
}

const UNKNOWN = "-";
/** Of the id of a boot, and of the key of a store. */
const ID_LENGTH = 20;
/** Among the fields of /proc/PID/stat that follow the program's name. */
const [STATE_FIELD, THREADS_FIELD, STARTED_FIELD] = [0, 17, 19];

const hostIn = (name: string): string | undefined => name.split("@")[1];
const differ = (a: string, b: string): boolean => a !== b && a !== UNKNOWN && b !== UNKNOWN;

/** Returns whether the process of `other` has surely ended, or the store that was its only way to the data. */
export function hasEnded(other: ProcessMark, own: ProcessMark, machine: Machine): boolean {
  // Another boot proves no restart, because a container may have a boot id of its own. Its scope means nothing here.
  const isElsewhere = differ(other.boot, own.boot) && hostIn(other.name) !== hostIn(own.name);
  const pid = Number.parseInt(other.name, 10);
  if (!isElsewhere && other.scope === own.scope && own.scope !== UNKNOWN && pid > 0) {
    // One that lives may not have heard yet that its store has failed.
    const started = machine.startOf(pid);
    return started === undefined || differ(started, other.started);
  }
  return differ(other.store, machine.store());
}

function orUnknown(read: () => string): string {
  try {
    return read();
  } catch (error) {
    rethrowAssertion(error);
    return UNKNOWN;
  }
}

/** A /proc of another namespace tells of other processes. */
const hasOwnProc = (): boolean => orUnknown(() => readlinkSync("/proc/self")) === `${process.pid}`;

function startOf(pid: number): string | undefined {
  try {
    process.kill(pid, 0);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ESRCH") return undefined;
  }
  const stat = hasOwnProc() ? orUnknown(() => readFileSync(`/proc/${pid}/stat`, "latin1")) : "";
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  // Its parent has yet to ask how it has ended.
  if (fields[STATE_FIELD] === "Z" && fields[THREADS_FIELD] === "1") return undefined;
  return fields[STARTED_FIELD] ?? UNKNOWN;
}

function ownScope(): string {
  if (process.platform !== "linux") return `${process.platform}:${hostIn(processName())}`;
  const numberOf = (kind: string): string => orUnknown(() => readlinkSync(`/proc/self/ns/${kind}`).replace(/\D/g, ""));
  // A namespace of time shifts the starts that its processes read.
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

/** `serves`: whether the client's store runs in this process. Once it does, the client ends with that store. */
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
