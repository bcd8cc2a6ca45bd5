/**
 * Reads fields of parsed JSON that comes from outside. A missing field and null have the type's empty
 * value, as in Go, whose servers this product stands in for; the first field of a wrong type is noted.
 */
import { invalidValueText } from "./given.js";

export type JsonObject = Readonly<Record<string, unknown>>;

/** Returns whether parsed JSON is an object, not a list or null. */
export function isJsonObject(given: unknown): given is JsonObject {
  return typeof given === "object" && given !== null && !Array.isArray(given);
}

export class JsonFields {
  private problem: string | undefined;
  private readonly fields: JsonObject;

  constructor(given: unknown, what: string) {
    this.fields = isJsonObject(given) ? given : {};
    if (!isJsonObject(given)) this.problem = invalidValueText(what, given, "a JSON object");
  }

  /** What is wrong with the first field that was read and has a wrong type. */
  get wrong(): string | undefined {
    return this.problem;
  }

  text(name: string): string {
    return this.read(name, "a string", "", (value) => typeof value === "string");
  }

  flag(name: string): boolean {
    return this.read(name, "true or false", false, (value) => typeof value === "boolean");
  }

  whole(name: string): number {
    return this.read(name, "a whole number", 0, (value) => Number.isSafeInteger(value));
  }

  list(name: string): readonly unknown[] {
    return this.read(name, "a list", [], (value) => Array.isArray(value));
  }

  texts(name: string): readonly string[] {
    return this.read(name, "a list of strings", [], isTexts);
  }

  /** An object whose values are texts. */
  textMap(name: string): Readonly<Record<string, string>> {
    return this.read(name, "an object with string values", {}, (value) => {
      return isJsonObject(value) && isTexts(Object.values(value));
    });
  }

  private read<T>(name: string, expected: string, empty: T, accepts: (value: unknown) => boolean) {
    const value = Object.hasOwn(this.fields, name) ? (this.fields[name] ?? empty) : empty;
    if (value === empty || accepts(value)) return value as T;
    this.problem ??= invalidValueText(name, value, expected);
    return empty;
  }
}

function isTexts(value: unknown): boolean {
  return Array.isArray(value) && value.every((item) => typeof item === "string");
}
