/**
 * The table of functions, filled by the files of `functions/`. A function is written for single values:
 * `make` runs once for each place in a plan, sees types and constants, and returns what runs for each
 * row. Names are those of tipb.ScalarFuncSig.
 */
import { assert } from "../../../base/index.js";
import { tipb } from "../../../format/pb/tipb/index.js";
import type { Value, Values } from "../datum/value.js";
import type { EvalKind, FieldType } from "../field_type.js";
import type { EvalContext } from "./context.js";
import type { ListScalar, Scalar } from "./node.js";

/** One place in a plan where a function is used. */
export interface Call {
  readonly ctx: EvalContext;
  /** Type of the result. */
  readonly type: FieldType;
  /** Types of the arguments. */
  readonly types: readonly FieldType[];
  /** Arguments that are the same for all rows; undefined = it depends on the row. */
  readonly constants: readonly (Value | undefined)[];
  /** What TiDB says besides the arguments: a message whose type depends on the function. */
  readonly metadata: Uint8Array;
}

export interface Signature {
  readonly name: string;
  /** Kinds of the arguments; the last `optional` ones may be missing. */
  readonly args: readonly (EvalKind | "any")[];
  readonly optional: number;
  /** How many of the last kinds repeat. */
  readonly repeated: number;
  readonly result: EvalKind;
  readonly takesNull: boolean;
  /** Whether the function gets its arguments as one list: a request may have more than a call takes. */
  readonly takesList: boolean;
  readonly make: (call: Call) => Scalar | ListScalar;
}

export type SigName = keyof typeof tipb.ScalarFuncSig & string;

type Arguments<A extends readonly EvalKind[]> = {
  -readonly [K in keyof A]: Values[A[K]];
};
type Nullable<A extends readonly EvalKind[]> = {
  -readonly [K in keyof A]: Values[A[K]] | null;
};
type Make<In extends readonly unknown[], R extends EvalKind> = (call: Call) => (...values: In) => Values[R] | null;

const SIGNATURES = new Map<number, Signature>();

function add(signature: Omit<Signature, "name" | "make">, name: string, make: unknown): void {
  const number = (tipb.ScalarFuncSig as unknown as Record<string, number | undefined>)[name];
  assert(number !== undefined && !SIGNATURES.has(number), `${name} is a signature, defined once`);
  SIGNATURES.set(number, { ...signature, name, make: make as Signature["make"] });
}

/** Defines functions whose result is NULL when an argument is. */
export function define<const A extends readonly EvalKind[], R extends EvalKind>(
  names: SigName | readonly SigName[],
  args: A,
  result: R,
  make: Make<Arguments<A>, R>,
): void {
  for (const name of [names].flat() as string[]) {
    add({ args, optional: 0, repeated: 0, result, takesNull: false, takesList: false }, name, make);
  }
}

/** Defines functions that get NULLs. */
export function defineNullable<const A extends readonly EvalKind[], R extends EvalKind>(
  names: SigName | readonly SigName[],
  args: A,
  result: R,
  make: Make<Nullable<A>, R>,
): void {
  for (const name of [names].flat() as string[]) {
    add({ args, optional: 0, repeated: 0, result, takesNull: true, takesList: false }, name, make);
  }
}

/** How many arguments a function has; see Signature. */
interface ManyArguments {
  readonly args: readonly (EvalKind | "any")[];
  readonly optional?: number;
  readonly repeated?: number;
  readonly takesNull?: boolean;
}

/** Defines functions whose number of arguments varies; by default the last kind repeats. */
export function defineMany<R extends EvalKind>(
  names: SigName | readonly SigName[],
  { args, optional = 0, repeated = 1, takesNull = false }: ManyArguments,
  result: R,
  make: (call: Call) => (values: readonly Value[]) => Values[R] | null,
): void {
  for (const name of [names].flat() as string[]) {
    add({ args, optional, repeated, result, takesNull, takesList: true }, name, make);
  }
}

/** Returns the function of a number; undefined: there is none. */
export function signatureOf(sig: number): Signature | undefined {
  return SIGNATURES.get(sig);
}

/**
 * Returns the kind that an argument of `count` must have; undefined: there are too many. Where pairs
 * repeat, a last argument without its partner is of the second kind, as ELSE is in CASE.
 */
export function argumentKind(
  { args, optional, repeated }: Signature,
  place: number,
  count: number,
): EvalKind | "any" | undefined {
  // CASE may have nothing but its ELSE.
  if (count === 1 && repeated === 2 && optional === 1) return args.at(-1);
  if (place < args.length) return args[place];
  if (repeated === 0) return undefined;
  const inGroup = (place - args.length) % repeated;
  return args[args.length - repeated + (place === count - 1 ? repeated - 1 : inGroup)];
}
