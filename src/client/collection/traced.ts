/** Gives each call of a collection one span. Its own transactions and reads have none. */
import { scanOf } from "../scans.js";
import type { Spans } from "../spans.js";
import type { OpenCollection } from "./collection.js";
import type { OrderedRecords } from "./read/ordered.js";

/** As the watch of a client, that of a collection has no span. */
const WITHOUT_SPAN = "watch";

/** Returns an object with all methods of `target`. Their calls among each other do not pass through it. */
function withSpans<T extends OrderedRecords>(target: T, spans: Spans, collection: string, index?: string): T {
  const tagged = spans.of(collection, index);
  const methods: Record<string, unknown> = {};
  for (let at = Object.getPrototypeOf(target); at !== Object.prototype; at = Object.getPrototypeOf(at)) {
    for (const name of Object.getOwnPropertyNames(at).filter((it) => it !== "constructor")) {
      const call = (...given: unknown[]) => Reflect.apply(Reflect.get(target, name) as () => never, target, given);
      if (name === WITHOUT_SPAN) methods[name] = call;
      else if (name === "scan") methods[name] = (...given: unknown[]) => scanOf(tagged.over(name, call(...given)));
      else methods[name] = (...given: unknown[]) => tagged.during(name, () => call(...given));
    }
  }
  return methods as T;
}

export function tracedCollection(collection: OpenCollection, spans: Spans): OpenCollection {
  const { name } = collection;
  const indexes = new Map<string, ReturnType<OpenCollection["index"]>>();
  return Object.assign(withSpans(collection, spans, name), {
    name,
    index: (index: string) =>
      indexes.getOrInsertComputed(index, () => withSpans(collection.index(index), spans, name, index)),
  });
}
