/** Reads ranges as they were at a restore point, in key order, without a cluster. */
import { bufferBytes } from "../../../base/config/index.js";
import { KIB, latin1, ToolError } from "../../../base/index.js";
import { type DataPair, FORMATS, type KeyChange, type RangeSet, tsOfSeconds } from "../../import_export/index.js";
import { type Part, partName } from "../snapshot/manifest.js";
import { eachLogged, type RestorePoint } from "./point.js";

const CHANGE_OVERHEAD_BYTES = KIB / 4;

export interface NamedChange extends KeyChange {
  /** The key as a text that sorts like its bytes. */
  readonly name: string;
}

/** Copies the bytes. An undo holds pairs that lie far apart, and a view would keep the whole page or block of each. */
export function namedChange({ expiresTs, key, value }: KeyChange): NamedChange {
  return { name: latin1(key), key: new Uint8Array(key), value: value && new Uint8Array(value), expiresTs };
}

export function namedPair({ expires, key, value }: DataPair): NamedChange {
  return namedChange({ key, value, expiresTs: tsOfSeconds(expires) });
}

/** Yields what two sorted streams have for each key. */
export async function* joined(
  first: AsyncIterable<NamedChange>,
  second: AsyncIterable<NamedChange>,
): AsyncGenerator<readonly [NamedChange | undefined, NamedChange | undefined]> {
  const sources = [first[Symbol.asyncIterator](), second[Symbol.asyncIterator]()] as const;
  const next = async (side: 0 | 1): Promise<NamedChange | undefined> => (await sources[side].next()).value ?? undefined;
  try {
    for (let [a, b] = [await next(0), await next(1)]; a !== undefined || b !== undefined;) {
      const takesA = a !== undefined && (b === undefined || a.name <= b.name);
      const takesB = b !== undefined && (a === undefined || b.name <= a.name);
      yield [takesA ? a : undefined, takesB ? b : undefined];
      if (takesA) a = await next(0);
      if (takesB) b = await next(1);
    }
  } finally {
    await Promise.all(sources.map((source) => source.return?.()));
  }
}

async function* basePairs({ base, manifest }: RestorePoint, part: Part, keys: RangeSet): AsyncGenerator<NamedChange> {
  for (const { name } of manifest.files.filter((it) => partName(it) === partName(part))) {
    const input = await base.input(name);
    if (input === undefined) throw new ToolError(`${base.pathOf(name)} is missing`);
    for await (const pairs of FORMATS.binary.decoder()(input.chunks())) {
      for (const pair of pairs) if (keys.has(pair.key)) yield namedPair(pair);
    }
  }
}

const bytesOf = ({ key, value }: KeyChange): number => CHANGE_OVERHEAD_BYTES + 2 * key.length + (value?.length ?? 0);

const byName = (held: ReadonlyMap<string, NamedChange>): NamedChange[] =>
  [...held.values()].sort((a, b) => (a.name < b.name ? -1 : 1));

/** Yields the last change of each key that the log changes, in key order. */
async function* newestChanges(
  point: RestorePoint,
  part: Part,
  keys: RangeSet,
  bytesMax: number,
): AsyncGenerator<NamedChange> {
  for (let from: string | undefined = ""; from !== undefined;) {
    const first: string = from;
    const held = new Map<string, NamedChange>();
    let [bytes, until]: [number, string | undefined] = [0, undefined];
    await eachLogged(point, ({ changes, part: own }) => {
      if (partName(own) !== partName(part)) return;
      for (const logged of changes) {
        if (!keys.has(logged.key)) continue;
        const change = namedChange(logged);
        const { name } = change;
        if (name < first || (until !== undefined && name >= until)) continue;
        const known = held.get(name);
        bytes += bytesOf(change) - (known === undefined ? 0 : bytesOf(known));
        held.set(name, change);
      }
      if (bytes <= bytesMax) return;
      const sorted = byName(held);
      while (sorted.length > 1 && bytes > 0.75 * bytesMax) {
        const dropped = sorted.pop() as NamedChange;
        held.delete(dropped.name);
        bytes -= bytesOf(dropped);
        until = dropped.name;
      }
    });
    yield* byName(held);
    from = until;
  }
}

/** Yields the pairs of one part. Those that have expired are among them. */
export async function* pastPairs(
  point: RestorePoint,
  part: Part,
  keys: RangeSet,
  // The keys that the log changes are held in memory. If they need more, the log is read again for the rest.
  bytesMax = bufferBytes("undoKeys"),
): AsyncGenerator<NamedChange> {
  for await (const [stored, changed] of joined(
    basePairs(point, part, keys),
    newestChanges(point, part, keys, bytesMax),
  )) {
    const pair = changed ?? stored;
    if (pair?.value !== undefined) yield pair;
  }
}
