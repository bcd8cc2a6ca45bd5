/**
 * Finds the spans that hold a key in O(log n) steps for each one found; adding and deleting a span take O(log n) too.
 * It is an interval tree: a treap by the starts of the spans, in which each node knows the greatest end below it.
 *
 * Keys are strings with one character for each byte. They sort as the bytes do, compare faster, and can be the keys of
 * a Map.
 */
import { assert } from "../assert.js";
import { EMPTY_BYTES, type KeyRange, latin1 } from "../bytes.js";

/** The keys `[start, end)` as strings. */
export interface TextSpan {
  readonly start: string;
  readonly end: string;
}

/** Sorts after every key, because no byte has this value. */
const AFTER_ALL_KEYS = "\u0100";

export function textSpanOf({ start, end }: KeyRange): TextSpan {
  return { start: latin1(start), end: end.length === 0 ? AFTER_ALL_KEYS : latin1(end) };
}

export function keyRangeOf({ start, end }: TextSpan): KeyRange {
  return {
    start: Buffer.from(start, "latin1"),
    end: end === AFTER_ALL_KEYS ? EMPTY_BYTES : Buffer.from(end, "latin1"),
  };
}

export function spanHolds({ start, end }: TextSpan, key: string): boolean {
  return start <= key && key < end;
}

/** Invariant: nodes ascend by start and then by serial from left to right, and no child has a greater priority. */
interface Node<T> extends TextSpan {
  readonly item: T;
  readonly serial: number;
  readonly priority: number;
  left: Tree<T>;
  right: Tree<T>;
  greatestEnd: string;
}

type Tree<T> = Node<T> | undefined;

export class SpanIndex<T extends { readonly span: TextSpan }> {
  private readonly nodes = new Map<T, Node<T>>();
  private root: Tree<T>;
  private lastSerial = 0;

  add(item: T): void {
    assert(!this.nodes.has(item), "an item is added once");
    const { end, start } = item.span;
    const serial = ++this.lastSerial;
    const priority = scrambled(serial);
    const node = { start, end, item, serial, priority, left: undefined, right: undefined, greatestEnd: end };
    this.nodes.set(item, node);
    const [before, after] = split(this.root, node);
    this.root = join(join(before, node), after);
  }

  delete(item: T): void {
    const node = this.nodes.get(item);
    assert(node !== undefined, "an item is deleted once");
    this.nodes.delete(item);
    const [before, after] = split(this.root, node);
    this.root = join(before, after);
  }

  /** Returns the items whose span holds `key`, by the starts of their spans and then in the order of their addition. */
  holding(key: string): T[] {
    const found: T[] = [];
    search(this.root, key, found);
    return found;
  }
}

/** The finalizer of MurmurHash3. It balances the tree as a random number would, and replays from a seed. */
function scrambled(serial: number): number {
  const first = Math.imul(serial ^ (serial >>> 16), 0x85ebca6b);
  const second = Math.imul(first ^ (first >>> 13), 0xc2b2ae35);
  return (second ^ (second >>> 16)) >> 1;
}

function withChildren<T>(node: Node<T>, left: Tree<T>, right: Tree<T>): Node<T> {
  node.left = left;
  node.right = right;
  node.greatestEnd = node.end;
  if (left !== undefined && left.greatestEnd > node.greatestEnd) node.greatestEnd = left.greatestEnd;
  if (right !== undefined && right.greatestEnd > node.greatestEnd) node.greatestEnd = right.greatestEnd;
  return node;
}

/** Returns the nodes before `at` and the nodes after it. `at` itself is in neither. */
function split<T>(tree: Tree<T>, at: Node<T>): [Tree<T>, Tree<T>] {
  if (tree === undefined) return [undefined, undefined];
  if (tree === at) return [tree.left, tree.right];
  if (tree.start === at.start ? tree.serial < at.serial : tree.start < at.start) {
    const [before, after] = split(tree.right, at);
    return [withChildren(tree, tree.left, before), after];
  }
  const [before, after] = split(tree.left, at);
  return [before, withChildren(tree, after, tree.right)];
}

function join<T>(before: Tree<T>, after: Tree<T>): Tree<T> {
  if (before === undefined || after === undefined) return before ?? after;
  return before.priority > after.priority
    ? withChildren(before, before.left, join(before.right, after))
    : withChildren(after, join(before, after.left), after.right);
}

function search<T>(tree: Tree<T>, key: string, found: T[]): void {
  if (tree === undefined || tree.greatestEnd <= key) return;
  search(tree.left, key, found);
  if (tree.start > key) return;
  if (key < tree.end) found.push(tree.item);
  search(tree.right, key, found);
}
