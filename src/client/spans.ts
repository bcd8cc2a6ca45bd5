/**
 * Spans of OpenTelemetry: one for each operation, with its name and its error's code, under the names of the
 * conventions for databases. They never hold keys, values or messages.
 */
import type { Attributes, Span, Tracer } from "@opentelemetry/api";
import { rethrowAssertion, TikvError, VERSION } from "../base/index.js";

/** What the API registers itself under, in every version 1.x. */
const REGISTERED = Symbol.for("opentelemetry.js.api.1");
const COLLECTION = "db.collection.name";

export class Spans {
  readonly #tracer: Tracer;
  readonly #kind: number;
  readonly #failed: number;
  readonly #attributes: Attributes;

  private constructor(tracer: Tracer, kind: number, failed: number, attributes: Attributes) {
    this.#tracer = tracer;
    this.#kind = kind;
    this.#failed = failed;
    this.#attributes = attributes;
  }

  /** Returns spans if the application has set up OpenTelemetry; otherwise nothing is loaded. */
  static async ofApplication(): Promise<Spans | undefined> {
    if (!(REGISTERED in globalThis)) return undefined;
    try {
      const { SpanKind, SpanStatusCode, trace } = await import("@opentelemetry/api");
      const tracer = trace.getTracer("rutile", VERSION);
      return new Spans(tracer, SpanKind.CLIENT, SpanStatusCode.ERROR, { "db.system.name": "tikv" });
    } catch (error) {
      rethrowAssertion(error);
      return undefined;
    }
  }

  /** Returns the spans for the calls on a collection, or on one of its indexes. */
  of(collection: string, index?: string): Spans {
    const target = { [COLLECTION]: collection, ...(index !== undefined && { "rutile.index.name": index }) };
    return new Spans(this.#tracer, this.#kind, this.#failed, { ...this.#attributes, ...target });
  }

  /** Runs `run` in a span, and returns its result. At the end, the span gets the attributes that `counts` returns. */
  async during<T>(operation: string, run: () => Promise<T>, counts?: () => Record<string, number>): Promise<T> {
    const span = this.#start(operation);
    try {
      return await run();
    } catch (error) {
      this.#fail(span, error);
      throw error;
    } finally {
      for (const [name, count] of Object.entries(counts?.() ?? {})) span.setAttribute(name, count);
      span.end();
    }
  }

  /** Yields what `items` yields, in a span from the first step to the last. */
  async *over<T>(operation: string, items: AsyncIterable<T>): AsyncGenerator<T, void> {
    const span = this.#start(operation);
    try {
      yield* items;
    } catch (error) {
      this.#fail(span, error);
      throw error;
    } finally {
      span.end();
    }
  }

  #start(operation: string): Span {
    const attributes = { ...this.#attributes, "db.operation.name": operation };
    const collection = this.#attributes[COLLECTION];
    const name = collection === undefined ? operation : `${operation} ${collection}`;
    return this.#tracer.startSpan(name, { kind: this.#kind, attributes });
  }

  #fail(span: Span, error: unknown): void {
    const type = error instanceof TikvError ? error.code : "Error";
    span.setAttribute("error.type", type);
    span.setStatus({ code: this.#failed, message: type });
  }
}

/** Returns what `run` returns, in a span if there are `spans`. */
export function traced<T>(spans: Spans | undefined, operation: string, run: () => Promise<T>): Promise<T> {
  return spans === undefined ? run() : spans.during(operation, run);
}
