/**
 * Keys and bytes by prefix, as `rutile ctl usage` has them. Where a level has too many groups to list, the others are
 * divided into ranges, the largest first. So a few clicks lead to what takes the room, however many keys there are.
 */
import { compareBytes, EMPTY_BYTES, fromHex, type KeyRange, nextKey, toHex } from "../../base/index.js";
import { groupOf, rangeBelow, type TxnUsageSource, type Usage, usageBelow } from "../../client/internal.js";
import { printKey } from "../../format/codec/index.js";
import type { UsageJson } from "./web/types.js";

/** Groups that are listed one by one. */
const GROUPS_MAX = 100;
/** Each halves a range, so these single out one large group among millions. */
const DIVISIONS_MAX = 24;
/** Each step of the way up repeats those before it, and a key may have thousands of levels. */
const PATH_MAX = 16;

/** One group, or a "rest": the keys of several groups, from `name` to `last`. */
type Row = Usage & { readonly last?: Uint8Array };

/** Returns bytes above `low`, at most `high`, and halfway between them. */
function middleOf(low: Uint8Array, high: Uint8Array): Uint8Array {
  const digits = 2 * Math.max(low.length, high.length);
  const numberOf = (key: Uint8Array): bigint => BigInt(`0x${toHex(key).padEnd(digits, "0")}`);
  const middle = fromHex(((numberOf(low) + numberOf(high) + 1n) / 2n).toString(16).padStart(digits, "0"));
  // `high` may be shorter, and so come before itself with zeros.
  return compareBytes(middle, high) < 0 ? middle : high;
}

class Ranges {
  constructor(
    private readonly source: TxnUsageSource,
    private readonly prefix: Uint8Array,
  ) {}

  /** Returns the rows of a range that has keys. */
  async divided(range: KeyRange): Promise<Row[]> {
    const rows = [await this.rowOf(range)];
    for (let divisions = 0; divisions < DIVISIONS_MAX; divisions++) {
      const [largest] = rows.filter(({ last }) => last !== undefined).sort(bySize);
      if (largest?.last === undefined) break;
      const cut = await this.cutBetween(largest.name, largest.last);
      const halves = [
        await this.rowOf({ start: largest.name, end: cut }),
        await this.rowOf({ start: cut, end: nextKey(largest.last) }),
      ];
      rows.splice(rows.indexOf(largest), 1, ...halves);
    }
    return rows;
  }

  /** `range` has keys. */
  private async rowOf(range: KeyRange): Promise<Row> {
    const { source } = this;
    const [first, last] = (await Promise.all([source.firstKey(range), source.lastKey(range)])) as [
      Uint8Array,
      Uint8Array,
    ];
    const { end, ...group } = groupOf(first, this.prefix);
    const sum = await source.sum({ start: first, end: nextKey(last) });
    return compareBytes(last, end) < 0 ? { ...group, ...sum } : { kind: "rest", name: first, last, ...sum };
  }

  /** Returns a border of groups near the middle of two keys. They are in different groups, and it parts them. */
  private async cutBetween(first: Uint8Array, last: Uint8Array): Promise<Uint8Array> {
    const key = await this.source.firstKey({ start: middleOf(first, last), end: nextKey(last) });
    const { end, name } = groupOf(key ?? last, this.prefix);
    const parts = (cut: Uint8Array): boolean => compareBytes(first, cut) < 0 && compareBytes(cut, last) <= 0;
    return [name, end].find(parts) ?? groupOf(first, this.prefix).end;
  }
}

function bySize(a: Row, b: Row): number {
  return b.bytes - a.bytes || compareBytes(a.name, b.name);
}

const named = (key: Uint8Array) => ({ name: printKey(key), hex: toHex(key) });

/** Returns the prefixes that lead to `prefix`, itself the last. */
function pathTo(prefix: Uint8Array): Uint8Array[] {
  const path: Uint8Array[] = [];
  for (let level = EMPTY_BYTES; level.length < prefix.length; path.push(level)) level = groupOf(prefix, level).name;
  return path;
}

/** Returns the rows below `prefix`, the largest first. An empty bound of `within` is the bound of the prefix. */
export async function usageRows(
  source: TxnUsageSource,
  prefix: Uint8Array,
  within: KeyRange,
): Promise<Pick<UsageJson, "groups" | "path">> {
  const below = rangeBelow(prefix);
  const boundOf = (name: keyof KeyRange): Uint8Array => (within[name].length > 0 ? within : below)[name];
  const end = boundOf("end");
  const rows: Row[] = [];
  for (const group of await usageBelow(source, prefix, GROUPS_MAX, { start: boundOf("start"), end })) {
    if (group.kind === "rest") rows.push(...(await new Ranges(source, prefix).divided({ start: group.name, end })));
    else rows.push(group);
  }
  const groups = rows.sort(bySize).map(({ last, ...row }) => ({
    ...row,
    ...named(row.name),
    ...(last && { last: { name: printKey(groupOf(last, prefix).name), end: toHex(nextKey(last)) } }),
  }));
  return { groups, path: pathTo(prefix).slice(-PATH_MAX).map(named) };
}
