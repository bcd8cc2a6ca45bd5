/**
 * Time that stands still while this process stalls. It is for test files whose clients and servers
 * all run in this process, under a limit that must not run out and that the test cannot raise: the
 * product fixes it, or the test also waits for it to run out. Where a limit can be raised, raise it.
 * Other processes, threads, `setInterval` and `within` keep the machine's time.
 */

/** Most that one pause between two looks at the clock counts; the rest of it is a stall. */
const PAUSE_MAX_MS = 50;
/** An idle process looks this often, so that its waits count in full. */
const LOOK_MS = 10;

const { setTimeout: start, clearTimeout: clear, Date: MachineDate } = globalThis;
const wallMs = MachineDate.now;
const machineMs = performance.now.bind(performance);
let lookedMs = machineMs();
let stalledMs = 0;

/** Returns the sum of all stalls. */
function look(): number {
  const nowMs = machineMs();
  stalledMs += Math.max(0, nowMs - lookedMs - PAUSE_MAX_MS);
  lookedMs = nowMs;
  return stalledMs;
}

interface Hooks {
  before(hook: () => void): void;
  after(hook: () => void): void;
}

/** Takes stalls out of `performance.now`, `Date` and `setTimeout` while the suite runs. */
export function ignoreStalls(suite: Hooks): void {
  let looking: NodeJS.Timeout | undefined;
  suite.before(() => {
    lookedMs = machineMs();
    stalledMs = 0;
    looking = setInterval(look, LOOK_MS).unref();
    holdClocks();
    Object.assign(globalThis, { setTimeout: startHeld, clearTimeout: clearHeld });
  });
  // Other files share the process. clearHeld stays: a timer of this suite may still have a rest.
  suite.after(() => {
    clearInterval(looking);
    Reflect.deleteProperty(performance, "now");
    MachineDate.now = wallMs;
    Object.assign(globalThis, { Date: MachineDate, setTimeout: start });
  });
}

function holdClocks(): void {
  performance.now = () => {
    look();
    return lookedMs - stalledMs;
  };
  let latestMs = 0;
  MachineDate.now = () => {
    // A stall between the two readings must not turn the clock back.
    latestMs = Math.max(latestMs, wallMs() - Math.floor(look()));
    return latestMs;
  };
  // grpc-js compares deadlines with `new Date()`.
  globalThis.Date = new Proxy(MachineDate, {
    construct: (target, args, made) =>
      Reflect.construct(target, args.length === 0 ? [Date.now()] : args, made),
  });
}

/** For a timer that a stall has fired early, the one that waits for the rest of its time. */
const rests = new WeakMap<object, NodeJS.Timeout>();

function startHeld(callback: (...args: unknown[]) => void, ms = 0, ...args: unknown[]) {
  const dueMs = performance.now() + ms;
  const stalledAtStartMs = stalledMs;
  const fire = (): void => {
    const leftMs = dueMs - performance.now();
    if (stalledMs === stalledAtStartMs || leftMs < 1) {
      callback(...args);
      return;
    }
    const rest = start(fire, leftMs);
    rests.set(timer, timer.hasRef() ? rest : rest.unref());
  };
  const timer = start(fire, ms);
  return timer;
}

function clearHeld(timer: Parameters<typeof clear>[0]): void {
  clear(timer);
  if (timer instanceof Object) clear(rests.get(timer));
}
