/**
 * The rule for a flag that is given twice: a list takes every value, and any other flag is wrong usage. Left to itself,
 * commander keeps the last value, so a command would silently do half of what it was told.
 */
import { type Command, Option } from "commander";

/** A flag that may be repeated. Its parser gets the values so far, and returns them with the new one. */
export class ListOption extends Option {}

/** Returns a flag whose value is the list of all its arguments, or undefined if it is not given. */
export function listOption<T>(flags: string, help: string, parse: (text: string) => T): Option {
  return new ListOption(flags, `${help}; can be repeated`).argParser(listOf(parse));
}

/** Returns a parser that adds an argument to those before it. */
export function listOf<T>(parse: (text: string) => T): (text: string, before?: readonly T[]) => readonly T[] {
  return (text, before = []) => [...before, parse(text)];
}

export function repeatText(flag: string): string {
  return `${flag} is given twice; specify it only once`;
}

/** Applies the rule to the flags of `command`. A flag and its negation, such as --txn and --no-txn, count as one. */
export function refuseRepeats(command: Command): void {
  const given = new Map<string, Option>();
  for (const option of command.options) {
    if (option instanceof ListOption) continue;
    command.on(`option:${option.name()}`, () => {
      const before = given.get(option.attributeName());
      given.set(option.attributeName(), option);
      if (before === undefined) return;
      const opposite = `${before.long} and ${option.long} contradict each other; specify only one of them`;
      command.error(before === option ? repeatText(`${option.long}`) : opposite);
    });
  }
}
