/** Converts whatever a handler has thrown into the Failure that is stored with its job. */
import { inspect, types } from "node:util";
import { rethrowAssertion } from "../../../base/index.js";
import { type Failure, plainFailure } from "../layout.js";

/** Fails the job permanently when its handler throws this error, regardless of how many attempts remain. */
export class UnrecoverableError extends Error {
  override readonly name: string = "UnrecoverableError";
}

/** In characters. The errors of a chain share the limit of the stack. */
const [NAME_MAX, MESSAGE_MAX, STACK_MAX] = [100, 2000, 8000];
const ERRORS_MAX = 8;
const BRIEFLY = { depth: 2, maxArrayLength: 10, maxStringLength: 500, breakLength: Infinity };

/** Also recognizes errors from other realms, as under Jest. */
function isError(thrown: unknown): thrown is Error {
  return thrown instanceof Error || types.isNativeError(thrown);
}

/** Returns what was thrown, followed by its causes and the members of any AggregateError. */
function chainOf(thrown: unknown): unknown[] {
  const chain = new Set([thrown]);
  for (const link of chain) {
    if (!isError(link)) continue;
    const { cause, errors } = link as Partial<AggregateError>;
    const joined = Array.isArray(errors) ? errors.slice(0, ERRORS_MAX) : [];
    for (const next of [cause, ...joined]) if (next != null && chain.size < ERRORS_MAX) chain.add(next);
  }
  return [...chain];
}

function messageOf(link: unknown): string {
  if (isError(link)) return `${link.message || (link as NodeJS.ErrnoException).code || link.name}`;
  return typeof link === "string" && link !== "" ? link : inspect(link, BRIEFLY);
}

/** Other properties are omitted, because the error of a failed HTTP request may hold its headers. */
function stackOf(link: unknown): string {
  if (!isError(link)) return messageOf(link);
  const lines = `${link.stack ?? ""}`.split("\n");
  const frames = lines.filter((line) => /^\s+at /.test(line));
  const message = `${link.message}`.slice(0, STACK_MAX / ERRORS_MAX / 2);
  return [`${link.name}${message && ": "}${message}`, ...frames].join("\n");
}

const cut = (text: string, length: number): string => text.slice(0, length).toWellFormed();

/** A handler can throw anything, even a value that cannot be converted to a string. */
export function failureOf(thrown: unknown): Failure {
  try {
    const chain = chainOf(thrown);
    // Many errors quote their cause already.
    const error = chain
      .map((link) => cut(messageOf(link), MESSAGE_MAX))
      .reduce((text, next) => (text.includes(next) ? text : `${text}: ${next}`));
    if (!isError(thrown)) return plainFailure(error);
    const stacks = chain.map((link) => cut(stackOf(link), STACK_MAX / chain.length));
    const errorName = cut(`${thrown.name}`, NAME_MAX);
    return { error: cut(error, MESSAGE_MAX), errorName, stack: stacks.join("\ncaused by ") };
  } catch (error) {
    rethrowAssertion(error);
    return plainFailure("an error without a message");
  }
}
