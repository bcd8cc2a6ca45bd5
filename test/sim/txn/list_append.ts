/**
 * Elle's list-append check: derives the order of each key's versions from the lists that
 * transactions read, and from that the dependencies between transactions. Reports reads that no
 * isolation level allows (garbage, duplicates, aborted and intermediate reads, contradictory lists,
 * missing own writes) and cycles that the isolation level forbids (graph.ts).
 *
 * No list is ever deleted, so an absent key is an empty list. A scan therefore reads every key of the history
 * that it has covered, and its rw edges to the first appends are Adya's predicate anti-dependencies.
 */
import { CheckFailed } from "../cluster/view.js";
import { type Cycle, DependencyGraph, forbiddenCycle, type Isolation } from "./graph.js";
import type { ListScan, TxnOperation, TxnRecord } from "./history.js";

const NAME = "list-append";

interface Append {
  readonly record: TxnRecord;
  /**
   * Whether it is the transaction's last append to the key. No committed list ends with another.
   */
  readonly isLast: boolean;
}

type Read = Extract<TxnOperation, { kind: "read" }>;

/** A read as the snapshot returned it, without the transaction's own earlier appends. */
interface SnapshotRead {
  readonly record: TxnRecord;
  readonly key: string;
  readonly list: readonly number[];
}

function fail(message: string, ...records: readonly TxnRecord[]): never {
  const shown = records.map((record) => `\n  ${show(record)}`).join("");
  throw new CheckFailed(NAME, `${message}${shown}`);
}

function showOperation(operation: TxnOperation): string {
  if (operation.kind === "append") return `append ${operation.key} ${operation.value}`;
  if (operation.kind === "read") return `read ${operation.key} [${operation.list?.join(" ") ?? "?"}]`;
  const { end, found, limit, reverse, start } = operation;
  const pairs = found.map(([key, list]) => `${key} [${list.join(" ")}]`).join(" ");
  return `${reverse ? "reverse scan" : "scan"} ${start}..${end} limit ${limit} {${pairs}}`;
}

/** Returns a transaction as one line of text. */
export function show({ id, client, outcome, operations, calledUs, returnedUs }: TxnRecord): string {
  const steps = operations.map(showOperation);
  return `T${id} client ${client} ${outcome} ${calledUs}..${returnedUs}: ${steps.join(", ")}`;
}

/** Returns the append of each value of each key. */
function appendsOf(records: readonly TxnRecord[]): Map<string, Map<number, Append>> {
  const keys = new Map<string, Map<number, Append>>();
  for (const record of records) {
    const last = new Map<string, number>();
    for (const operation of record.operations) {
      if (operation.kind === "append") last.set(operation.key, operation.value);
    }
    for (const operation of record.operations) {
      if (operation.kind !== "append") continue;
      const { key, value } = operation;
      const appends = keys.get(key) ?? new Map<number, Append>();
      keys.set(key, appends);
      if (appends.has(value)) fail(`${value} is appended to ${key} twice`, record);
      appends.set(value, { record, isLast: last.get(key) === value });
    }
  }
  return keys;
}

/** Returns a read for each of the sorted `keys` that a scan has covered: up to its limit, or all of its range. */
function readsOfScan(scan: ListScan, keys: readonly string[], record: TxnRecord): Read[] {
  const { end, found, limit, reverse, start } = scan;
  const inRange = keys.filter((key) => start <= key && key < end);
  const reads: Read[] = [];
  let taken = 0;
  for (const key of reverse ? inRange.reverse() : inRange) {
    if (taken === limit) break;
    const pair = found[taken]?.[0] === key ? found[taken++] : undefined;
    reads.push({ kind: "read", key, list: pair?.[1] ?? [] });
  }
  if (taken < found.length) fail(`a scan returns ${found[taken]?.[0]} out of place`, record);
  return reads;
}

/**
 * Checks that a transaction's reads agree with its own appends; returns its reads of the snapshot.
 */
function snapshotReads(record: TxnRecord, keys: readonly string[]): SnapshotRead[] {
  const own = new Map<string, number[]>();
  const first = new Map<string, readonly number[]>();
  const reads: SnapshotRead[] = [];
  const operations = record.operations.flatMap<Exclude<TxnOperation, ListScan>>((operation) =>
    operation.kind === "scan" ? readsOfScan(operation, keys, record) : operation,
  );
  for (const operation of operations) {
    const appended = own.get(operation.key) ?? [];
    own.set(operation.key, appended);
    if (operation.kind === "append") {
      appended.push(operation.value);
      continue;
    }
    const { key, list } = operation as Read;
    if (list === undefined) continue;
    const tail = list.slice(list.length - appended.length);
    if (appended.length > list.length || tail.some((value, i) => value !== appended[i])) {
      fail(`own appends [${appended.join(" ")}] are not at the end of ${key}`, record);
    }
    const before = list.slice(0, list.length - appended.length);
    const known = first.get(key);
    if (known === undefined) {
      first.set(key, before);
      reads.push({ record, key, list: before });
    } else if (known.length !== before.length || known.some((value, i) => value !== before[i])) {
      fail(`two reads of ${key} in one transaction differ`, record);
    }
  }
  return reads;
}

/**
 * Returns the longest list read for each key, after checking that all other lists are its prefixes.
 */
function versionOrders(reads: readonly SnapshotRead[]): Map<string, SnapshotRead> {
  const longest = new Map<string, SnapshotRead>();
  for (const read of reads) {
    const known = longest.get(read.key);
    if (known === undefined || known.list.length < read.list.length) longest.set(read.key, read);
  }
  for (const read of reads) {
    const order = longest.get(read.key) as SnapshotRead;
    if (read.list.some((value, i) => value !== order.list[i])) {
      fail(`reads of ${read.key} contradict each other`, read.record, order.record);
    }
  }
  return longest;
}

function checkElements({ record, key, list }: SnapshotRead, appends: ReadonlyMap<number, Append> | undefined): void {
  if (new Set(list).size !== list.length) fail(`${key} holds a value twice`, record);
  for (const [i, value] of list.entries()) {
    const append = appends?.get(value);
    if (append === undefined) fail(`${key} holds ${value}, which nobody appended`, record);
    if (append.record.outcome === "aborted") {
      fail(`G1a: ${key} holds ${value} of an aborted transaction`, record, append.record);
    }
    const next = appends?.get(list[i + 1] as number);
    if (!append.isLast && next?.record !== append.record) {
      fail(`G1b: ${key} holds ${value} without what followed it`, record, append.record);
    }
  }
}

/** Adds the ww edges that follow from the version order of one key. */
function addVersionEdges(graph: DependencyGraph, order: readonly number[], appends: ReadonlyMap<number, Append>): void {
  for (let i = 0; i + 1 < order.length; i++) {
    const [older, newer] = [order[i] as number, order[i + 1] as number];
    const from = (appends.get(older) as Append).record.id;
    graph.add(from, (appends.get(newer) as Append).record.id, "ww");
  }
}

function addReadEdges(
  graph: DependencyGraph,
  { record, list }: SnapshotRead,
  order: readonly number[],
  appends: ReadonlyMap<number, Append> | undefined,
): void {
  const last = list.at(-1);
  if (last !== undefined) graph.add(appends!.get(last)!.record.id, record.id, "wr");
  const next = order[list.length];
  if (next !== undefined) graph.add(record.id, appends!.get(next)!.record.id, "rw");
}

/**
 * Adds real-time edges: from each acknowledged commit to the transactions that began after it.
 * Links only the latest commits before a call; earlier ones are linked indirectly.
 */
function addRealTimeEdges(graph: DependencyGraph, records: readonly TxnRecord[]): void {
  const returned = records
    .filter(({ outcome }) => outcome === "committed")
    .sort((left, right) => left.returnedUs - right.returnedUs);
  const called = [...records].sort((left, right) => left.calledUs - right.calledUs);
  let frontier: TxnRecord[] = [];
  let at = 0;
  for (const record of called) {
    for (let next = returned[at]; next !== undefined; next = returned[++at]) {
      if (next.returnedUs >= record.calledUs) break;
      const { calledUs } = next;
      frontier = frontier.filter((known) => known.returnedUs >= calledUs);
      frontier.push(next);
    }
    for (const known of frontier) graph.add(known.id, record.id, "rt");
  }
}

/**
 * Returns the transactions whose reads count. Only a commit makes reads consistent: before it, `getForUpdate` may
 * return a newer value than a scan has. So one of unknown outcome counts once another has read one of its appends.
 */
function thoseThatCount(records: readonly TxnRecord[], appends: Map<string, Map<number, Append>>): TxnRecord[] {
  const witnessed = new Set<TxnRecord | undefined>();
  for (const record of records) {
    const lists = record.operations.flatMap((it) =>
      it.kind === "scan" ? it.found : it.kind === "read" ? [[it.key, it.list ?? []] as const] : [],
    );
    for (const [key, list] of lists) {
      for (const value of list) {
        const writer = appends.get(key)?.get(value)?.record;
        if (writer !== record) witnessed.add(writer);
      }
    }
  }
  return records.filter((it) => it.outcome === "committed" || (it.outcome === "unknown" && witnessed.has(it)));
}

/**
 * Returns the dependency graph of a history. Throws CheckFailed for reads that no isolation allows.
 */
export function dependencies(records: readonly TxnRecord[]): DependencyGraph {
  const appends = appendsOf(records);
  const seen = thoseThatCount(records, appends);
  const keys = [...appends.keys()].sort();
  const reads = seen.flatMap((record) => snapshotReads(record, keys));
  const orders = versionOrders(reads);
  const graph = new DependencyGraph();
  for (const [key, { list }] of orders) {
    checkElements(orders.get(key) as SnapshotRead, appends.get(key));
    addVersionEdges(graph, list, appends.get(key) ?? new Map());
  }
  for (const read of reads) {
    checkElements(read, appends.get(read.key));
    const order = (orders.get(read.key) as SnapshotRead).list;
    addReadEdges(graph, read, order, appends.get(read.key));
  }
  // Real-time edges reveal a lost append only if some transaction has read it; checkNothingLost()
  // covers the others with the final reads of the run.
  addRealTimeEdges(graph, seen);
  return graph;
}

function describe({ anomaly, edges }: Cycle, records: readonly TxnRecord[]): string {
  const steps = edges.map(({ from, to, kind }) => `T${from} -${kind}-> T${to}`).join(", ");
  const shown = edges.map(({ from }) => `\n  ${show(records[from] as TxnRecord)}`).join("");
  return `${anomaly}: ${steps}${shown}`;
}

/** Throws CheckFailed when the isolation level cannot explain `records`; ids are their indexes. */
export function checkListAppend(records: readonly TxnRecord[], isolation: Isolation = "snapshot"): void {
  const graph = dependencies(records);
  const cycle = forbiddenCycle(graph, isolation);
  if (cycle !== undefined) throw new CheckFailed(NAME, describe(cycle, records));
  if (isolation === "serializable") checkCommitOrder(graph, records);
}

/**
 * Writers are serialized in the order of their commit timestamps, because a snapshot may be taken between any two.
 * This finds a stale read even if no other transaction happens to close a cycle with it. A store that checks reads may
 * give the same timestamp to a later writer of what was read.
 */
function checkCommitOrder(graph: DependencyGraph, records: readonly TxnRecord[]): void {
  const timeOf = ({ commitTs, operations }: TxnRecord): bigint | undefined =>
    operations.some(({ kind }) => kind === "append") ? commitTs : undefined;
  for (const { from, kind, to } of graph.edges) {
    const pair = [records[from], records[to]] as [TxnRecord, TxnRecord];
    const [first, second] = pair.map(timeOf);
    if (first === undefined || second === undefined || first < second || (kind === "rw" && first === second)) continue;
    fail(`T${from} -${kind}-> T${to}, but they commit at ${first} and ${second}`, ...pair);
  }
}

/** Throws CheckFailed unless every acknowledged append is in the final lists, exactly once. */
export function checkNothingLost(records: readonly TxnRecord[], finals: ReadonlyMap<string, readonly number[]>): void {
  for (const record of records) {
    for (const operation of record.operations) {
      if (operation.kind !== "append" || record.outcome !== "committed") continue;
      const list = finals.get(operation.key) ?? [];
      if (!list.includes(operation.value)) {
        fail(`${operation.value} of ${operation.key} was acknowledged and is lost`, record);
      }
    }
  }
}
