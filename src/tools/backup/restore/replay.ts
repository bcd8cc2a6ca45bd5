/** Writes the changes of a log into a cluster, in memory that does not grow with the log. */
import { latin1, MIB, reportedElsewhere } from "../../../base/index.js";
import { ImportQueue, type KeyChange, type ProgressLine, type Writer } from "../../import_export/index.js";
import { type Part, partName } from "../snapshot/manifest.js";
import { type Access, changingPart } from "../snapshot/parts.js";
import { eachLogged, type RestorePoint } from "./point.js";
import type { QueueFilter } from "./range_queues.js";
import { isSelected, type KeySelection, selectsPart } from "./selection.js";

/** Of this many bytes of changes, only the last one of each key is written. Two such rounds are in memory. */
const ROUND_BYTES = 8 * MIB;
const CHANGE_OVERHEAD_BYTES = 64;

type Round = Map<string, { readonly part: Part; readonly newest: Map<string, KeyChange> }>;

/** A client and a queue for each part, which last for all rounds. */
class PartWriters {
  private readonly queues = new Map<string, ImportQueue<KeyChange>>();
  private readonly clients: Promise<void>[] = [];
  private release = (): void => {};
  private readonly released = new Promise<void>((resolve) => {
    this.release = resolve;
  });

  constructor(
    private readonly access: Access,
    private readonly filter: QueueFilter,
  ) {}

  /** Resolves when the last writes of the round are under way. The queues keep the order of each key. */
  async write(round: Round): Promise<void> {
    for (const [name, { newest, part }] of round) {
      const queue = this.queues.get(name) ?? (await this.connect(part));
      this.queues.set(name, queue);
      // Neighbours share a Region, and so a request.
      for (const key of [...newest.keys()].sort()) await queue.put(newest.get(key) as KeyChange);
      // A part may get no further round, and what waits in its queue keeps whole blocks in memory.
      await queue.flush();
    }
  }

  async end(): Promise<void> {
    for (const queue of this.queues.values()) await queue.end();
  }

  async close(): Promise<void> {
    this.release();
    await Promise.all(this.clients);
  }

  private connect(part: Part): Promise<ImportQueue<KeyChange>> {
    return new Promise((resolve, reject) => {
      const work = (writer: Writer<KeyChange>): Promise<void> => {
        resolve(new ImportQueue(writer));
        return this.released;
      };
      const client = changingPart(this.access, part, work, part.kind === "txn" ? this.filter.adjust : undefined);
      this.clients.push(client.catch(reject));
    });
  }
}

/** Returns the number of changes. */
export function replay(
  access: Access,
  point: RestorePoint,
  selection: KeySelection | undefined,
  progress: ProgressLine,
  filter: QueueFilter,
): Promise<number> {
  const writers = new PartWriters(access, filter);
  return writeRounds(writers, point, selection, progress, filter).finally(() => writers.close());
}

async function writeRounds(
  writers: PartWriters,
  point: RestorePoint,
  selection: KeySelection | undefined,
  progress: ProgressLine,
  filter: QueueFilter,
): Promise<number> {
  let round: Round = new Map();
  let writing = Promise.resolve();
  const seen = { pairs: 0, bytes: 0, checksum: 0n };
  let [roundBytes, count] = [0, 0];
  const endRound = async (): Promise<void> => {
    await writing;
    writing = writers.write(round);
    // The next await reports its failure.
    writing.catch(reportedElsewhere);
    [round, roundBytes] = [new Map(), 0];
  };
  await eachLogged(point, async ({ changes, part }) => {
    if (!selectsPart(point, selection, part)) return;
    const newest = round.get(partName(part))?.newest ?? new Map<string, KeyChange>();
    for (const change of changes) {
      const bytes = change.key.length + (change.value?.length ?? 0);
      // A change keeps its whole block in memory.
      roundBytes += bytes + CHANGE_OVERHEAD_BYTES;
      seen.bytes += bytes;
      if (!isSelected(selection, change.key)) continue;
      if (!filter.holdsBack(part, change)) newest.set(latin1(change.key), change);
      const implied = filter.implied(part, change);
      if (implied !== undefined) newest.set(latin1(implied.key), implied);
      count++;
    }
    if (newest.size > 0) round.set(partName(part), { part, newest });
    seen.pairs += changes.length;
    progress.show(seen, () => seen.bytes / Math.max(1, point.log?.bytes ?? 0));
    if (roundBytes >= ROUND_BYTES) await endRound();
  });
  await endRound();
  await writing;
  await writers.end();
  return count;
}
