/**
 * What BR makes of the messages that one store sends in one round of a backup.
 * Source: tidb br/pkg/utils/error_handling.go of 8.5; br pkg/utils/retry.go at 86407e1a7324.
 */

/** Those of BR 8.5's words for a passing fault that Rutile or a service of S3 can send. */
const PASSING = [
  ...["server closed", "connection refused", "connection reset by peer", "error trying to connect"],
  ...["timeout after", "internalerror", "within the timeout period"],
];
const UNKNOWN_BORNE = 10;

export function verdictOfBr8(
  messages: readonly string[],
): "not found" | "permission denied" | "gives up" | "asks again" {
  let unknown = 0;
  for (const message of messages) {
    if (/io/i.test(message) && /notfound/i.test(message)) return "not found";
    if (/permissiondenied/i.test(message)) return "permission denied";
    const isPassing = PASSING.some((words) => message.toLowerCase().includes(words));
    if (!isPassing && ++unknown > UNKNOWN_BORNE) return "gives up";
  }
  return "asks again";
}

export function verdictOfBr5(messages: readonly string[]): "gives up" | "asks again" {
  const passes = (message: string): boolean =>
    /failed to (put|get) object/i.test(message) && /server closed|connection refused/i.test(message);
  return messages.every(passes) ? "asks again" : "gives up";
}
