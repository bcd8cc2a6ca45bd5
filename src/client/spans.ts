/**
 * Spans of OpenTelemetry: one for each operation, with its name and its error's code. They never
 * hold keys, values or messages.
 */
import type { Span, Tracer } from "@opentelemetry/api";
import { rethrowAssertion, TikvError, VERSION } from "../base/index.js";

/** What the API registers itself under, in every version 1.x. */
const REGISTERED = Symbol.for("opentelemetry.js.api.1");

export class Spans {
  readonly #tracer: Tracer;
  readonly #kind: number;
  readonly #failed: number;

  private constructor(tracer: Tracer, kind: number, failed: number) {
    this.#tracer = tracer;
    this.#kind = kind;
    this.#failed = failed;
  }

  /** Returns spans if the application has set up OpenTelemetry; otherwise nothing is loaded. */
  static async ofApplication(): Promise<Spans | undefined> {
    if (!(REGISTERED in globalThis)) return undefined;
    try {
      const { SpanKind, SpanStatusCode, trace } = await import("@opentelemetry/api");
      const tracer = trace.getTracer("rutile", VERSION);
      return new Spans(tracer, SpanKind.CLIENT, SpanStatusCode.ERROR);
    } catch (error) {
      rethrowAssertion(error);
      return undefined;
    }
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
    const attributes = { "db.system": "tikv", "db.operation.name": operation };
    return this.#tracer.startSpan(`tikv ${operation}`, { kind: this.#kind, attributes });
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
