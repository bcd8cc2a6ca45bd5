/** A drawn transaction. Each run of its function takes the same steps on the same keys. */
import { TEXT } from "../../../src/client/coding.js";
import type { Lock, TextForm, Transaction } from "../../../src/client/index.js";
import { TXN_CLIENT_DEFAULTS } from "../../../src/client/options/txn.js";
import { tsPhysical } from "../../../src/format/codec/index.js";
import { meet } from "./causes.js";
import { INNER_KEY, LEASE, type Mode } from "./draw.js";
import { type Limits, type Phase, ROUNDING_US, type Run, SLACK_US, type Write } from "./history.js";
import { LeaseBounds, leaseOfFirstLocks } from "./lease_bounds.js";
import type { ClientProcess } from "./process.js";
import type { Recorder } from "./recorder.js";
import type { Stage } from "./stage.js";

type Txn = Transaction<TextForm>;

interface Step {
  readonly label: string;
  readonly reads?: readonly string[];
  readonly isScan?: boolean;
  /** What a pessimistic transaction locks. */
  readonly locks?: readonly string[];
  /** Whether an optimistic one reads those keys. */
  readonly isReading?: boolean;
  readonly isFunction?: boolean;
  readonly blocks?: boolean;
  /** Whether it awaits a write of INNER_KEY through the client, which is a call of its own. */
  readonly isInner?: boolean;
  readonly isAddingJob?: boolean;
  /** Resolves with what it writes. */
  run(txn: Txn): Promise<Write | undefined>;
}

/** More runs would show nothing new. */
const RETRIES = 5;
/** Only a function that takes less locks keys that it only reads, by the manual. */
const SHORT_US = 250_000;
/** How long a dead client's pessimistic locks stay, by the manual. */
const DEAD_PESSIMISTIC_MS = TXN_CLIENT_DEFAULTS.managedTtlMs + 1_000;

function readStep(stage: Stage): Step {
  if (stage.prng.ratio(1, 6)) {
    const { keys, range } = stage.someRange();
    return {
      label: `scan ${keys}`,
      reads: keys,
      isScan: true,
      run: async (txn) => void (await txn.scan(range).toArray()),
    };
  }
  return getStep(stage.someKeys(2));
}

function getStep(reads: readonly string[]): Step {
  return { label: `get ${reads}`, reads, run: async (txn) => void (await txn.batchGet(reads)) };
}

function lockStep(locks: readonly string[]): Step {
  const run = async (txn: Txn) => void (await Promise.all(locks.map((key) => txn.getForUpdate(key))));
  return { label: `getForUpdate ${locks}`, locks, isReading: true, run };
}

function putStep(stage: Stage, key: string): Step {
  const write = stage.newPut(key);
  const run = (txn: Txn) => txn.put(key, write.value, stage.expiryOf(key)).then(() => write);
  return { label: `put ${key}`, locks: [key], run };
}

function expireStep({ plan }: Stage): Step {
  const write: Write = { kind: "expire", key: LEASE };
  const run = async (txn: Txn) => ((await txn.expire(LEASE, plan.ttlMs / 1000)) ? write : undefined);
  return { label: `expire ${LEASE}`, locks: [LEASE], isReading: true, run };
}

/** Returns the steps on the other things that the run has. */
function furtherSteps(stage: Stage, process: ClientProcess): { before: Step[]; after: Step[] } {
  const { plan, prng } = stage;
  const [before, after]: [Step[], Step[]] = [[], []];
  if (plan.move === "expire" && prng.ratio(2, 3)) {
    if (prng.ratio(1, 2)) before.push(getStep([LEASE]));
    prng.pick([before, after, after]).push(expireStep(stage));
  } else if (plan.kinds.includes("lease") && prng.ratio(1, 2)) {
    if (prng.ratio(2, 3)) before.push(prng.pick([getStep, lockStep])([LEASE]));
    else prng.pick([before, after]).push(putStep(stage, LEASE));
  }
  const add = plan.kinds.includes("increment") && prng.ratio(plan.move ? 2 : 1, 3) ? stage.newAdd() : undefined;
  if (add !== undefined) {
    const { bit, key } = add;
    const run = (txn: Txn) => txn.increment(key, Number(bit), stage.expiryOf(key)).then(() => add);
    prng.pick([before, after]).push({ label: `increment ${key}`, locks: [key], isReading: true, run });
  }
  if (plan.kinds.includes("job") && prng.ratio(1, 3)) {
    const run = async (txn: Txn) => void (await process.queue.add("", { txn }));
    prng.pick([before, after]).push({ label: "add a job", isAddingJob: true, run });
  }
  return { before, after };
}

function ownKey({ calls, prng }: Stage): string {
  return `${prng.pick([..."abc"])}-own${calls.length}`;
}

function stepsOf(stage: Stage, process: ClientProcess): Step[] {
  const { plan, prng } = stage;
  const ms = plan.sharesReads && prng.ratio(2, 3) ? plan.functionMaxMs : stage.functionMs();
  const blocks = plan.move === "blocking functions" && prng.ratio(2, 3);
  const outside: Step = {
    label: `${blocks ? "blocks for" : "awaits"} ${ms} ms`,
    isFunction: true,
    blocks,
    run: async () => void (await (blocks ? process.block(ms) : process.sleep(ms))),
  };
  const { after, before } = furtherSteps(stage, process);
  if (plan.sharesReads) {
    const own = ownKey(stage);
    // Mostly, one Region has both the shared lock of a retry and a key that it writes.
    const further = plan.move ? [..."abc"].filter((letter) => prng.ratio(plan.keys[0]?.[0] === letter ? 5 : 1, 6)) : [];
    for (const letter of further) after.push(putStep(stage, `${letter}x${stage.calls.length}`));
    return [getStep(plan.keys.slice(0, 1)), ...before, outside, putStep(stage, own), ...after];
  }
  // A late request can commit only if nobody else has written its keys.
  const isAlone = plan.link === "late" && prng.ratio(3, 4);
  const written = isAlone ? [ownKey(stage)] : stage.someKeys(prng.pick([1, 2, 3]));
  if (plan.move === "one client" || prng.ratio(1, 2)) before.push(readStep(stage));
  if (prng.ratio(2, 3)) before.push(prng.pick([getStep, lockStep, lockStep])(written));
  for (const key of written) prng.pick([before, after, after]).push(putStep(stage, key));
  return [...before, outside, ...after];
}

class Drawn {
  private readonly locked: string[];
  /** What it only reads, if that is checked. */
  private readonly checked: string[];
  /** It takes turns with the retries that write into a range which they have scanned too. */
  private readonly turns: string[];
  /** What the next run may lock, besides the keys that it writes. */
  private shared: string[] = [];

  constructor(
    private readonly steps: readonly Step[],
    private readonly mode: Mode,
    private readonly limits: Limits,
    private readonly lockWaitMs: number | undefined,
    private readonly recorder: Recorder,
    private readonly leases: LeaseBounds,
    /** The first run that may lock a key which it only reads. */
    private readonly sharingRun: number,
  ) {
    this.locked = steps.flatMap(({ locks = [] }) => locks);
    const isChecked = mode.isolation === "serializable";
    const reads = steps.flatMap(({ reads = [] }) => (isChecked ? reads : []));
    this.checked = reads.filter((key) => !this.locked.includes(key));
    const [scans, gets] = [true, undefined].map((it) => steps.filter(({ isScan }) => isChecked && isScan === it));
    this.turns = (scans ?? []).flatMap(({ label, reads }) => (meet(reads, this.locked) ? [label] : []));
    recorder.call.gotten.push(...new Set(this.checked.filter((key) => gets?.some((it) => it.reads?.includes(key)))));
    if (isChecked) recorder.call.checked.push(...reads, ...this.locked);
    else if (mode.pessimistic)
      recorder.call.checked.push(...this.locked.filter((key) => steps.some((step) => step.reads?.includes(key))));
    if (mode.pessimistic) recorder.deadHoldMs = DEAD_PESSIMISTIC_MS;
    recorder.addsJob = steps.some(({ isAddingJob }) => isAddingJob);
    recorder.enter("wait", "begin", {}, limits);
  }

  /** The function. A run after the first may hold the keys that the transaction writes, and `shared`. */
  async run(txn: Txn): Promise<void> {
    const { checked, leases, locked, mode, recorder, shared } = this;
    const { call } = recorder;
    const lockedMs = new Map<string, number>();
    const run: Run = { clockMs: Number(tsPhysical(txn.startTs)), keys: new Set<string>(), lockedMs };
    const fromUs = recorder.clocks.nowUs();
    let lease = leases.begin(fromUs, shared.length > 0);
    let isComplete = false;
    if (call.runs.push(run) > 1) recorder.holds = { write: locked, share: shared };
    call.writes = [];
    const held = [...locked, ...shared];
    // The keys of a job differ in each run.
    const mayKeepLocks = mode.pessimistic && !recorder.addsJob;
    try {
      for (const step of this.steps) {
        for (const key of step.locks ?? []) run.keys.add(key);
        for (const key of step.locks ?? [])
          if (this.mode.pessimistic && !lockedMs.has(key)) lockedMs.set(key, recorder.clocks.pdMs());
        this.enter(step, `run ${call.runs.length}: ${step.label}`);
        const phase = recorder.phase as Phase;
        phase.lease = lease;
        if (step.isInner) run.inner = phase;
        if (step.blocks && call.runs.length === 2) phase.mayLapse = true;
        const write = await step.run(txn);
        if (write) call.writes.push(write);
        const isInTime = recorder.clocks.nowUs() < (lease?.earliestUs ?? 0);
        if (mayKeepLocks && isInTime && held.every((key) => lockedMs.has(key))) lease = undefined;
      }
      isComplete = true;
    } catch (error) {
      recorder.onError(error);
      this.enterEnd("roll back", fromUs);
      throw error;
    } finally {
      const nowUs = recorder.clocks.nowUs();
      run.mayHaveExpired = lease !== undefined && nowUs >= lease.earliestUs;
      // An optimistic second run has no locks if it conflicted on a key that it only reads.
      leases.end(nowUs, { isComplete, hasLocks: mode.pessimistic || call.runs.length > 2 });
    }
    const isSlow = recorder.clocks.nowUs() - fromUs > SHORT_US - ROUNDING_US;
    run.unlockable = checked.filter((key) => isSlow || !call.gotten.includes(key));
    this.enterEnd("commit", fromUs);
    run.span = { fromUs, commit: recorder.phase as Phase };
  }

  /** The last wait has turned out to be a commit, and no wait for another run. */
  onCommitted(): void {
    (this.recorder.phase as Phase).wants = { write: this.locked, read: this.checked };
  }

  private enter({ isFunction, isInner, isReading, locks = [], reads = [] }: Step, label: string): void {
    const { limits, recorder } = this;
    if (isFunction) recorder.enter("function", label, {}, limits);
    else if (isInner) recorder.enter("wait", label, { write: [INNER_KEY] });
    else if (!this.mode.pessimistic || locks.length === 0)
      recorder.enter("wait", label, { read: isReading ? locks : reads }, limits);
    else {
      const ms = Math.min(limits.mostMs, this.lockWaitMs ?? TXN_CLIENT_DEFAULTS.lockWaitMs);
      const forLocks = { ...limits, leastMs: ms, mostMs: ms, parts: locks.length };
      recorder.enter("wait", label, { write: locks }, forLocks);
      recorder.holds = { ...recorder.holds, write: [...(recorder.holds.write ?? []), ...locks] };
    }
  }

  /** From outside, the end of a run and the wait for the next are one wait of two operations. */
  private enterEnd(label: string, fromUs: number): void {
    const { checked, limits, locked, mode, recorder } = this;
    const lockWaitMs = this.lockWaitMs ?? (mode.pessimistic ? TXN_CLIENT_DEFAULTS.lockWaitMs : Infinity);
    const both = { ...limits, leastMs: Math.min(limits.leastMs, lockWaitMs), parts: 2 };
    // From the third run on, the locks live for as long as the lease.
    if (!mode.pessimistic && recorder.call.runs.length > 1)
      recorder.deadHoldMs = Math.min(this.leases.mostUs / 1000 + 1_000, DEAD_PESSIMISTIC_MS);
    const text = `run ${recorder.call.runs.length}: ${label}, or wait for the next run`;
    const isShort = recorder.clocks.nowUs() - fromUs < SHORT_US + ROUNDING_US;
    this.shared = [
      ...this.turns,
      ...(isShort && recorder.call.runs.length + 1 >= this.sharingRun ? recorder.call.gotten : []),
    ];
    const phase = recorder.enter("wait", text, { write: locked, share: this.shared, read: checked }, both);
    phase.lease = leaseOfFirstLocks(phase.fromUs);
  }
}

interface Extras {
  /** Guards the transaction. */
  readonly lock?: Lock;
  /** A call that each run of the function awaits. */
  readonly inner?: () => Promise<void>;
}

export function transact(stage: Stage, process: ClientProcess, { inner, lock }: Extras): Promise<void> {
  const { plan, prng } = stage;
  const mode = prng.pick(plan.modes);
  const steps = stepsOf(stage, process);
  // A pessimistic function keeps the locks that it has asked for, even if a batch ahead of its call waits for them.
  if (inner !== undefined && !(mode.pessimistic && plan.kinds.includes("batch"))) {
    const step = { label: "a call on db", isInner: true, run: async () => void (await inner()) };
    steps.splice(prng.below(steps.length + 1), 0, step);
  }
  const { limits, options } = stage.haste(process);
  const lockWaitMs = mode.pessimistic && prng.ratio(plan.hastyPercent, 100) ? stage.shortMs() : undefined;
  const retry = prng.ratio(1, 8) ? 0 : RETRIES;
  const given = {
    ...mode,
    ...options,
    ...(lockWaitMs && { lockWaitMs }),
    ...(lock && { lock }),
    retry,
  };
  const label = [
    mode.pessimistic ? "pessimistic" : "optimistic",
    mode.isolation,
    ...Object.keys(given).filter((name) => ["lock", "signal"].includes(name)),
    ...Object.entries(given).flatMap(([name, value]) => (typeof value === "number" ? [`${name} ${value}`] : [])),
  ].join(", ");
  const work = async (recorder: Recorder): Promise<boolean> => {
    // Only a dead client or a fault can make a commit slow.
    const leases = new LeaseBounds(plan.hasDeath || plan.hasFaults ? Infinity : SLACK_US);
    const drawn = new Drawn(steps, mode, limits, lockWaitMs, recorder, leases, plan.isSplit ? 2 : 3);
    await process.transactions.run(TEXT, (txn) => drawn.run(txn), given);
    drawn.onCommitted();
    return true;
  };
  return stage.record(process, label, work, retry === 0);
}
