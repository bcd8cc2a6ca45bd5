/**
 * Laws of the coprocessor that need no oracle: however a request is asked, its merged answer is the same.
 * Each request is asked again in five ways:
 *
 *   of TiDB's store   in pages, and in the other encoding (chunks or rows)
 *                     as store-batched tasks, for ranges cut anywhere; now and then the Region is split there
 *   of a mirror       in a keyspace, with kernels, on the event loop
 *                     in a keyspace, without kernels
 *                     in a keyspace, in a thread (with librocksdb only)
 *
 * The mirrors are asked with a random choice of pages, cuts and encoding.
 */
import { createHash } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";
import { compareBytes, EMPTY_BYTES, nextKey, Prng, prefixNext, toHex } from "../../../../src/base/index.js";
import { librocksdbPresent } from "../../../../src/engine/librocksdb/api.js";
import type { coprocessor } from "../../../../src/format/pb/index.js";
import { spareThreads } from "../../../../src/store/storage/index.js";
import { openDiskEngine } from "../../engine/harness.js";
import { memoryEngine } from "../../store/fixture.js";
import { tmpDirInMemory } from "../../tmp.js";
import { Tally } from "../tally.js";
import { type Content, Mirror } from "./mirror.js";
import { Interrupted, type LawStore, Question, type Way } from "./question.js";
import type { Ask } from "./ways.js";

export interface Violation {
  /** Of the table, or of its partition. */
  readonly tableId: number;
  /** How it was asked, what differs, and the plan. */
  readonly text: string;
}

/** Around the first batch (32), TiDB's first page (128), the largest batch (1024) and its largest page. */
const PAGE_SIZES = [1, 2, 7, 16, 17, 31, 32, 33, 48, 64, 127, 128, 129, 528, 1024, 1025, 50_000];
const CUTS_MAX = 4;
/** One request in so many splits its Region, up to a bound: each Region costs time while it is idle. */
const SPLIT_ODDS = 48;
const SPLITS_MAX = 60;
/** How long the relay waits for the leaders of new Regions. */
const ELECTION_TRIES = 50;
const ELECTION_POLL_MS = 10;
/** "t" and the id of a table. */
const TABLE_PREFIX_BYTES = 9;

/**
 * For IN on a prefix index, the TiDB of the tests may name a range twice, and then the handles that it
 * finds there. One key then no longer says how far a scan has come, so neither cuts nor pages apply.
 */
function hasOverlaps({ ranges }: Question["request"]): boolean {
  const sorted = [...ranges].sort((a, b) => compareBytes(a.start, b.start));
  return sorted.some(({ start }, i) => compareBytes(start, sorted[i - 1]?.end ?? EMPTY_BYTES) < 0);
}

/** Returns ascending keys inside the hull: at, just before and just after keys and bounds of ranges. */
function randomCuts(prng: Prng, { hull, request }: Question, { pairs }: Content): Uint8Array[] {
  if (hasOverlaps(request)) return [];
  const cuts = Array.from({ length: prng.range(1, CUTS_MAX + 1) }, () => {
    const isAtPair = pairs.length > 0 && prng.ratio(5, 6);
    const key = isAtPair ? prng.pick(pairs).key : prng.pick(request.ranges).start;
    const shortened = key.subarray(0, prng.range(TABLE_PREFIX_BYTES, key.length + 1));
    return prng.pick([key, key, nextKey(key), prefixNext(key), shortened]);
  });
  return cuts
    .sort(compareBytes)
    .filter((key, i) => compareBytes(key, cuts[i - 1] ?? hull.start) > 0)
    .filter((key) => compareBytes(key, hull.start) > 0 && compareBytes(key, hull.end) < 0);
}

function describe({ cuts, hasOtherEncoding, isBatched, name, pageSize }: Way): string {
  const pages = isBatched ? "batched" : `pages of ${pageSize}`;
  return `${name} (${pages}, other encoding: ${hasOtherEncoding}, cuts: [${cuts.map(toHex)}])`;
}

export class Laws {
  readonly violations: Violation[] = [];
  /** Requests that were checked or could not be, and how often each way was asked. */
  readonly tally = new Tally();
  private readonly running = new Set<Promise<void>>();
  private splits = 0;

  private constructor(
    private readonly withKernels: Mirror,
    private readonly withoutKernels: Mirror,
    private readonly withThreads: Mirror | undefined,
  ) {}

  get hasThreads(): boolean {
    return this.withThreads !== undefined;
  }

  static async start(): Promise<Laws> {
    const onDisk = () => openDiskEngine("librocksdb", tmpDirInMemory("mirror"));
    const hasThreads = librocksdbPresent() && spareThreads() > 0;
    return new Laws(
      await Mirror.start(await memoryEngine(), true),
      await Mirror.start(await memoryEngine(), false),
      hasThreads ? await Mirror.start(await onDisk(), true, true) : undefined,
    );
  }

  /** Asks a request again in each way, and notes what differs. Never rejects. */
  async check(store: LawStore, request: coprocessor.Request, response: coprocessor.IResponse) {
    // TiDB asks again by itself after these.
    if (response.locked != null || response.regionError != null) return;
    const checked = this.checkWays(store, request, response).then(
      (outcome) => this.tally.add(outcome),
      (error: Error) => {
        if (error instanceof Interrupted) this.tally.add("requests interrupted");
        else this.note(request, `the check failed: ${error.stack}`);
      },
    );
    this.running.add(checked);
    await checked;
    this.running.delete(checked);
  }

  async close(): Promise<void> {
    await Promise.all(this.running);
    await this.withKernels.close();
    await this.withoutKernels.close();
    await this.withThreads?.close();
  }

  private async checkWays(
    store: LawStore,
    sent: coprocessor.Request,
    response: coprocessor.IResponse,
  ): Promise<string> {
    const { context, data, ranges, startTs, tp } = sent;
    const request = { context, data, ranges, startTs, tp };
    const answer = response.isCacheHit ? await store.coprocess(request) : response;
    const question = new Question(store, request, answer);
    const content = await question.content();
    if (hasOverlaps(request)) this.tally.add("requests whose ranges overlap, and get no cuts or pages");
    // Requests arrive in any order, so each has its own source. The id of the table is no part of it.
    const first = content.pairs[0]?.value ?? EMPTY_BYTES;
    const seed = createHash("sha1").update(`${data.length} ${content.pairs.length}`).update(first);
    const prng = new Prng(seed.digest().readBigUInt64LE());
    const differences: string[] = [];
    const askIn = async (way: Way): Promise<void> => {
      const parts = await question.ask(way, prng).catch((error: Error) => {
        if (error instanceof Interrupted) throw error;
        return error;
      });
      const difference =
        parts instanceof Error ? parts.stack : await question.differenceOf(parts, way.prefix !== undefined);
      this.tally.add(`asked ${way.name}`);
      if (difference !== undefined) differences.push(`${describe(way)}: ${difference}`);
    };
    // Not Promise.all: no request may be under way when the mirrors close.
    const asked = await Promise.allSettled((await this.waysOf(question, content, prng)).map(askIn));
    const failure = asked.find((each) => each.status === "rejected");
    if (differences.length > 0) {
      // A plan with rand(), or a read of the newest versions, need not answer the same way twice.
      const again = await question.differenceOf([await store.coprocess(request)], false);
      if (again !== undefined) return "requests that differ from themselves";
      this.note(sent, differences.join("\n"));
    } else if (failure === undefined && prng.ratio(1, SPLIT_ODDS) && this.splits < SPLITS_MAX) {
      const way = await this.split(question, randomCuts(prng, question, content));
      if (way !== undefined) await askIn(way);
      if (differences.length > 0) this.note(sent, differences.join("\n"));
    }
    if (failure !== undefined) throw failure.reason;
    return "requests checked";
  }

  private async waysOf(question: Question, content: Content, prng: Prng): Promise<Way[]> {
    const { withKernels, withoutKernels, withThreads } = this;
    const ask: Ask = (request) => question.store.coprocess(request);
    const cuts = (): Uint8Array[] => randomCuts(prng, question, content);
    const pageSize = (): number => (hasOverlaps(question.request) ? 0 : prng.pick(PAGE_SIZES));
    const whole = { cuts: [], isBatched: false, pageSize: 0, hasOtherEncoding: false };
    const any = (): Omit<Way, "name" | "ask"> => ({
      cuts: prng.ratio(1, 2) ? cuts() : [],
      isBatched: prng.ratio(1, 4),
      pageSize: prng.ratio(1, 2) ? pageSize() : 0,
      hasOtherEncoding: prng.ratio(1, 2),
    });
    const [fast, plain] = [await withKernels.copy(content), await withoutKernels.copy(content)];
    const ways: Way[] = [
      { ...whole, name: "in pages", ask, pageSize: pageSize(), hasOtherEncoding: true },
      { ...whole, name: "as batched tasks", ask, cuts: cuts(), isBatched: true },
      { ...any(), ...fast, name: "in a keyspace", ask: (each) => withKernels.ask(each) },
      {
        ...any(),
        ...plain,
        name: "without kernels",
        ask: (each) => withoutKernels.ask(each),
      },
    ];
    if (withThreads === undefined) return ways;
    const lent = await withThreads.copy(content);
    const inThread: Ask = (each) => withThreads.askInThread(each);
    return [...ways, { ...any(), ...lent, name: "in a thread", ask: inThread, isBatched: false }];
  }

  /** Splits the Region of a request, which TiDB then finds out. Returns the way to ask the new ones. */
  private async split({ request, store }: Question, cuts: Uint8Array[]): Promise<Way | undefined> {
    if (cuts.length === 0) return undefined;
    this.splits++;
    const { context = null } = request;
    const regions = await store.split({ context, splitKeys: cuts });
    const storeId = Number(context?.peer?.storeId);
    const contexts = regions.map(({ id: regionId = 0, peers, regionEpoch = null }) => {
      const peer = peers?.find((each) => Number(each.storeId) === storeId) ?? null;
      return { ...context, regionId, regionEpoch, peer };
    });
    const ask: Ask = async (each) => {
      for (let tries = 1; ; tries++) {
        try {
          return await store.coprocess(each);
        } catch (error) {
          if (tries === ELECTION_TRIES) throw error;
          await sleep(ELECTION_POLL_MS);
        }
      }
    };
    const name = "after a split";
    return { name, ask, cuts, contexts, isBatched: true, pageSize: 0, hasOtherEncoding: false };
  }

  private note({ data, ranges, tp }: coprocessor.Request, what: string): void {
    const start = Buffer.from(ranges[0]?.start ?? EMPTY_BYTES);
    const tableId = start.length < TABLE_PREFIX_BYTES ? 0 : start.readUIntBE(3, 6);
    const shown = ranges.slice(0, 3).map(({ start, end }) => `${toHex(start)}..${toHex(end)}`);
    const asked = `request ${tp} for ${ranges.length} ranges [${shown}], data ${toHex(data)}`;
    this.violations.push({ tableId, text: `${what}\n${asked}` });
  }
}
