/**
 * A copy-on-write B+tree of byte strings with O(1) versions. Each node carries the edit that
 * created it; an edit changes its own nodes in place and copies others on the way down. `freeze`
 * ends the edit, so nothing reachable from the root that it returns ever changes again.
 *
 * Not here: column families, batches, ownership of arrays (keys and values are kept as given).
 */
import { assert, compareBytes, compareParts } from "../../base/index.js";

/** Most entries of a leaf, and most children of a branch. */
const NODE_ITEMS_MAX = 64;
/** A node with fewer items is joined with a neighbour if both fit into one node. */
const NODE_ITEMS_MIN = 16;

/** Identity of one edit. */
interface Edit {
  readonly edit: true;
}

interface Leaf {
  readonly leaf: true;
  readonly owner: Edit;
  /** Sorted, no duplicates. */
  readonly keys: Uint8Array[];
  readonly values: Uint8Array[];
}

interface Branch {
  readonly leaf: false;
  readonly owner: Edit;
  /** Invariant: keys[i] <= every key below children[i], and > every key below children[i - 1]. */
  readonly keys: Uint8Array[];
  readonly children: TreeNode[];
}

export type TreeNode = Leaf | Branch;

/**
 * Returns the index of `target` among the keys from index `from` on. If it is missing, returns
 * `~index` of the next key.
 */
function find(keys: readonly Uint8Array[], target: Uint8Array, from = 0): number {
  let low = from;
  let high = keys.length;
  // All keys between two keys share the prefix that both of them share with the target.
  let sameBelow = 0;
  let sameAbove = 0;
  while (low < high) {
    const middle = (low + high) >>> 1;
    const key = keys[middle] as Uint8Array;
    const same = Math.min(sameBelow, sameAbove);
    const order = compareParts(key, 0, key.length, target, 0, target.length, same);
    if (order === 0) return middle;
    if (order < 0) {
      low = middle + 1;
      sameBelow = -order - 1;
    } else {
      high = middle;
      sameAbove = order - 1;
    }
  }
  return ~low;
}

/** Returns the index of the first key >= target. */
function lowerBound(keys: readonly Uint8Array[], target: Uint8Array): number {
  const found = find(keys, target);
  return found >= 0 ? found : ~found;
}

/** Returns the index of the child that holds `target`, or would hold it. */
function childIndex(branch: Branch, target: Uint8Array): number {
  const found = find(branch.keys, target, 1);
  return found >= 0 ? found : ~found - 1;
}

/** Returns the value of `key` in the version `root`, not a copy. */
export function treeGet(root: TreeNode, key: Uint8Array): Uint8Array | undefined {
  let node = root;
  while (!node.leaf) node = node.children[childIndex(node, key)] as TreeNode;
  const index = find(node.keys, key);
  return index >= 0 ? node.values[index] : undefined;
}

/** Returns whether the version `root` has no key in `[start, end)`. */
export function treeIsEmpty(root: TreeNode, start: Uint8Array, end: Uint8Array): boolean {
  const cursor = new TreeCursor(root);
  return !cursor.seek(start) || compareBytes(cursor.key, end) >= 0;
}

/** Sorted batches add at the end of a leaf and remove at its front, which costs less than `splice`. */
function insertAt(items: Uint8Array[], index: number, item: Uint8Array): void {
  if (index === items.length) items.push(item);
  else items.splice(index, 0, item);
}

function removeAt(items: Uint8Array[], index: number): Uint8Array | undefined {
  return index === 0 ? items.shift() : items.splice(index, 1)[0];
}

function itemsOf(node: TreeNode): number {
  return node.keys.length;
}

/** The newest version and the edits on it. */
export class MemoryTree {
  private edit: Edit = { edit: true };
  private top: TreeNode;
  /**
   * The leaves of the last insertion and the last removal, where a sorted batch goes on without a search.
   * Invariant: they are in the tree and belong to this edit, and `growing` may take keys below `growingEnd`.
   */
  private growing: Leaf | undefined;
  private growingEnd: Uint8Array | undefined;
  private shrinking: Leaf | undefined;
  /** Number of keys. */
  count = 0;
  /** Sum of the lengths of keys and values. */
  sizeBytes = 0;

  constructor() {
    this.top = { leaf: true, owner: this.edit, keys: [], values: [] };
  }

  /** The newest version; the next edit may change it. */
  get root(): TreeNode {
    return this.top;
  }

  /** Returns the newest version and protects it from later edits. O(1). */
  freeze(): TreeNode {
    this.edit = { edit: true };
    this.forgetLeaves();
    return this.top;
  }

  /** Sets `key`. The tree keeps both arrays, not copies. */
  set(key: Uint8Array, value: Uint8Array): void {
    if (this.append(key, value)) return;
    this.forgetLeaves();
    const top = this.own(this.top);
    this.top = top;
    const sibling = this.insert(top, key, value);
    if (sibling === undefined) return;
    this.top = {
      leaf: false,
      owner: this.edit,
      keys: [firstKey(top), firstKey(sibling)],
      children: [top, sibling],
    };
  }

  /** Removes `key` if it exists. */
  delete(key: Uint8Array): void {
    let old = this.removeFirst(key);
    if (old === undefined) {
      this.forgetLeaves();
      this.top = this.own(this.top);
      old = this.remove(this.top, key);
    }
    if (old === undefined) return;
    this.count--;
    this.sizeBytes -= key.length + old.length;
    while (!this.top.leaf && this.top.children.length === 1) {
      this.top = this.top.children[0] as TreeNode;
    }
  }

  /** Removes all keys of `[start, end)`. O(log n) for each. */
  deleteRange(start: Uint8Array, end: Uint8Array): void {
    const doomed: Uint8Array[] = [];
    const cursor = new TreeCursor(this.top);
    for (let on = cursor.seek(start); on; on = cursor.next()) {
      if (compareBytes(cursor.key, end) >= 0) break;
      doomed.push(cursor.key);
    }
    for (const key of doomed) this.delete(key);
  }

  /** Adds a key at the end of the growing leaf, if that is its place and there is room. */
  private append(key: Uint8Array, value: Uint8Array): boolean {
    const { growing: leaf, growingEnd } = this;
    if (leaf === undefined || itemsOf(leaf) === NODE_ITEMS_MAX) return false;
    if (compareBytes(key, leaf.keys[itemsOf(leaf) - 1] as Uint8Array) <= 0) return false;
    if (growingEnd !== undefined && compareBytes(key, growingEnd) >= 0) return false;
    leaf.keys.push(key);
    leaf.values.push(value);
    this.count++;
    this.sizeBytes += key.length + value.length;
    return true;
  }

  /** Removes a key and returns its value, if it is the first of the shrinking leaf and no join is due. */
  private removeFirst(key: Uint8Array): Uint8Array | undefined {
    const leaf = this.shrinking;
    if (leaf === undefined || itemsOf(leaf) <= NODE_ITEMS_MIN) return undefined;
    if (compareBytes(key, firstKey(leaf)) !== 0) return undefined;
    leaf.keys.shift();
    return leaf.values.shift();
  }

  private forgetLeaves(): void {
    this.growing = undefined;
    this.growingEnd = undefined;
    this.shrinking = undefined;
  }

  private own(node: TreeNode): TreeNode {
    if (node.owner === this.edit) return node;
    return node.leaf
      ? { leaf: true, owner: this.edit, keys: node.keys.slice(), values: node.values.slice() }
      : { leaf: false, owner: this.edit, keys: node.keys.slice(), children: node.children.slice() };
  }

  /** Sets a key below an owned node; returns the new right sibling if the node was split. */
  private insert(node: TreeNode, key: Uint8Array, value: Uint8Array): TreeNode | undefined {
    if (node.leaf) {
      const index = find(node.keys, key);
      if (index >= 0) {
        this.sizeBytes += value.length - (node.values[index] as Uint8Array).length;
        node.values[index] = value;
        return undefined;
      }
      this.growing = node;
      insertAt(node.keys, ~index, key);
      insertAt(node.values, ~index, value);
      this.count++;
      this.sizeBytes += key.length + value.length;
    } else {
      const index = childIndex(node, key);
      const child = this.own(node.children[index] as TreeNode);
      node.children[index] = child;
      if (index + 1 < itemsOf(node)) this.growingEnd = node.keys[index + 1];
      const sibling = this.insert(child, key, value);
      node.keys[index] = firstKey(child);
      if (sibling !== undefined) {
        node.keys.splice(index + 1, 0, firstKey(sibling));
        node.children.splice(index + 1, 0, sibling);
      }
    }
    return itemsOf(node) > NODE_ITEMS_MAX ? this.split(node) : undefined;
  }

  /** Moves the upper half of an owned node into a new sibling. */
  private split(node: TreeNode): TreeNode {
    this.forgetLeaves();
    const from = itemsOf(node) >>> 1;
    const keys = node.keys.splice(from);
    return node.leaf
      ? { leaf: true, owner: this.edit, keys, values: node.values.splice(from) }
      : { leaf: false, owner: this.edit, keys, children: node.children.splice(from) };
  }

  /** Removes a key below an owned node. Returns its value; undefined if it does not exist. */
  private remove(node: TreeNode, key: Uint8Array): Uint8Array | undefined {
    if (node.leaf) {
      const index = find(node.keys, key);
      if (index < 0) return undefined;
      this.shrinking = node;
      removeAt(node.keys, index);
      return removeAt(node.values, index);
    }
    const index = childIndex(node, key);
    const child = this.own(node.children[index] as TreeNode);
    node.children[index] = child;
    const old = this.remove(child, key);
    if (old === undefined) return undefined;
    if (itemsOf(child) === 0) {
      node.keys.splice(index, 1);
      node.children.splice(index, 1);
    } else if (itemsOf(child) < NODE_ITEMS_MIN) {
      this.join(node, index > 0 ? index - 1 : index);
    }
    return old;
  }

  /** Joins children `left` and `left + 1` of an owned branch if both fit into one node. */
  private join(branch: Branch, left: number): void {
    const a = branch.children[left] as TreeNode;
    const b = branch.children[left + 1];
    if (b === undefined || itemsOf(a) + itemsOf(b) > NODE_ITEMS_MAX) return;
    assert(a.leaf === b.leaf, "siblings are of one height");
    this.forgetLeaves();
    const target = this.own(a);
    target.keys.push(...b.keys);
    if (target.leaf && b.leaf) target.values.push(...b.values);
    else if (!target.leaf && !b.leaf) target.children.push(...b.children);
    branch.children[left] = target;
    branch.keys.splice(left + 1, 1);
    branch.children.splice(left + 1, 1);
  }
}

/**
 * Returns a lower bound of the keys below `node`; exact for leaves, possibly outdated for branches.
 */
function firstKey(node: TreeNode): Uint8Array {
  return node.keys[0] as Uint8Array;
}

/** A position in a frozen version. `key` and `value` are the tree's own arrays. */
export class TreeCursor {
  private readonly root: TreeNode;
  private readonly branches: Branch[] = [];
  private readonly indexes: number[] = [];
  private leafNode: Leaf | undefined;
  private leafIndex = 0;

  constructor(root: TreeNode) {
    this.root = root;
  }

  get valid(): boolean {
    return this.leafNode !== undefined;
  }

  get key(): Uint8Array {
    return this.leafNode?.keys[this.leafIndex] as Uint8Array;
  }

  get value(): Uint8Array {
    return this.leafNode?.values[this.leafIndex] as Uint8Array;
  }

  /** Moves to the first key >= target. */
  seek(target: Uint8Array): boolean {
    const leaf = this.descend(target);
    this.leafIndex = lowerBound(leaf.keys, target);
    return this.leafIndex < leaf.keys.length || this.step(1);
  }

  /** Moves to the last key < target. */
  seekBefore(target: Uint8Array): boolean {
    const leaf = this.descend(target);
    this.leafIndex = lowerBound(leaf.keys, target);
    return this.prev();
  }

  next(): boolean {
    if (this.leafNode === undefined) return false;
    this.leafIndex++;
    return this.leafIndex < this.leafNode.keys.length || this.step(1);
  }

  prev(): boolean {
    if (this.leafNode === undefined) return false;
    this.leafIndex--;
    return this.leafIndex >= 0 || this.step(-1);
  }

  private descend(target: Uint8Array): Leaf {
    this.branches.length = 0;
    this.indexes.length = 0;
    let node = this.root;
    while (!node.leaf) {
      const index = childIndex(node, target);
      this.branches.push(node);
      this.indexes.push(index);
      node = node.children[index] as TreeNode;
    }
    this.leafNode = node;
    return node;
  }

  /** Moves to the near end of the next leaf in `direction`; becomes invalid when there is none. */
  private step(direction: 1 | -1): boolean {
    this.leafNode = undefined;
    let level = this.branches.length - 1;
    for (; level >= 0; level--) {
      const index = (this.indexes[level] as number) + direction;
      if (index >= 0 && index < (this.branches[level] as Branch).children.length) {
        this.indexes[level] = index;
        break;
      }
    }
    if (level < 0) return false;
    let node = (this.branches[level] as Branch).children[this.indexes[level] as number] as TreeNode;
    this.branches.length = level + 1;
    this.indexes.length = level + 1;
    while (!node.leaf) {
      const index: number = direction === 1 ? 0 : node.children.length - 1;
      this.branches.push(node);
      this.indexes.push(index);
      node = node.children[index] as TreeNode;
    }
    this.leafNode = node;
    this.leafIndex = direction === 1 ? 0 : node.keys.length - 1;
    return true;
  }
}
