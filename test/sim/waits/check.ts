/** Judges a history by rules 1 to 6, and tells the story of a broken one. */
import { checkRuns, checkVersions } from "./effect_rules.js";
import { type Call, type History, keysOf, seconds, type Violation } from "./history.js";
import { checkWaits } from "./wait_rules.js";

/** The lines of a timeline begin so long before its call. */
const BEFORE_US = 500_000;

function startUs({ phases }: Call): number {
  return phases[0]?.fromUs ?? 0;
}

/** Returns the violations in the order in which their calls have begun. */
export function violationsOf(history: History): Violation[] {
  return [...checkVersions(history), ...checkWaits(history), ...checkRuns(history)].sort(
    (a, b) => startUs(a.call) - startUs(b.call),
  );
}

export function describeViolation({ call, rule, text }: Violation): string {
  return `rule ${rule}: ${call.name} (${call.label}): ${text}`;
}

function keysOfCall({ phases }: Call): string[] {
  return phases.flatMap(({ holds, wants }) => [...keysOf(holds), ...keysOf(wants)]);
}

/** Returns the phases of `subject`, and of the calls of its time that are connected with it by keys. */
export function timelineOf(subject: Call, { calls }: History): string[] {
  const [fromUs, toUs] = [startUs(subject) - BEFORE_US, subject.phases.at(-1)?.toUs ?? 0];
  const near = calls.filter((call) => startUs(call) <= toUs && (call.phases.at(-1)?.toUs ?? 0) >= fromUs);
  const involved = new Set([subject]);
  for (const call of involved) {
    const keys = keysOfCall(call);
    for (const other of near)
      if (keys.length === 0 || keysOfCall(other).some((key) => keys.includes(key))) involved.add(other);
  }
  return [...involved]
    .flatMap((call) => call.phases.map((phase, i) => ({ call, phase, isFirst: i === 0 })))
    .filter(({ phase }) => phase.fromUs <= toUs)
    .sort((a, b) => a.phase.fromUs - b.phase.fromUs)
    .map(({ call, isFirst, phase }) =>
      [
        `${call === subject ? ">" : " "} ${seconds(phase.fromUs)}..${seconds(phase.toUs)}`,
        call.name.padEnd(6),
        phase.label,
        ...(isFirst && call.label !== phase.label ? [`of ${call.label}`] : []),
        ...(phase.error === undefined ? [] : [`throws ${phase.error}: ${phase.message}`]),
      ].join(" "),
    );
}
