/** Reports the problems of a command that has ended all the same. The last one becomes its error. */
export function reportProblems(problems: readonly Error[], note: (text: string) => void): void {
  for (const { message } of problems.slice(0, -1)) note(message);
  if (problems.length > 0) throw problems.at(-1);
}
