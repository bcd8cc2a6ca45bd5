/** `rutile ctl` get, put, delete, scan: transactional or raw keys and their values. */

import { type Command, InvalidArgumentError, Option } from "commander";
import { TikvError } from "../../base/index.js";
import type { Client, KeyRange, KvPair, Snapshot, Transaction } from "../../client/index.js";
import { type ClientConfig, collectionsOf, writeIfRecord } from "../../client/internal.js";
import {
  ClusterKinds,
  checkTransactional,
  type RangeSet,
  rawPairs,
  snapshotAt,
  withClient,
} from "../../tools/import_export/index.js";
import { pairLine } from "../work/json_lines.js";
import { checkView, storedIn, VIEWS, type ViewName } from "../work/views.js";
import {
  bytesOf,
  countFrom,
  keyOf,
  POINT_IN_TIME_HELP,
  type PointInTime,
  parsePointInTime,
  rangeOfKey,
  wordOf,
} from "./arguments.js";
import {
  ARRAY_HELP,
  type ArrayFlags,
  keyNamed,
  keysNamed,
  NO_ARRAY_HELP,
  prefixOption,
  type RangeArguments,
} from "./array_keys.js";
import type { CtlContext } from "./context.js";
import { type KindFlags, NO_TXN_HELP, namedTxn, TXN_HELP, usesTxn } from "./kind.js";
import { bytesText, decodedText, linesText, type Row, shownKey, wholeText } from "./output.js";
import { readableIn } from "./point_in_time.js";

interface SideFlags extends ArrayFlags, KindFlags {}

interface ReadFlags extends SideFlags {
  readonly at?: PointInTime;
}

interface GetFlags extends ReadFlags {
  readonly raw?: boolean;
}

interface PutFlags extends SideFlags {
  readonly ttl?: number;
  readonly view?: ViewName;
  readonly raw?: boolean;
}

interface ScanFlags extends ReadFlags {
  readonly prefix?: readonly Uint8Array[];
  readonly limit: number;
  readonly reverse?: boolean;
  readonly keysOnly?: boolean;
  readonly jsonl?: boolean;
}

const PUT_HELP = `
Examples:
  rutile ctl put hello world
  rutile ctl put '["user",10]' '{"name":"Ada"}'
  rutile ctl put --view values '["user",10]' '{"name":"Ada"}'
  rutile ctl put picture --raw < picture.png && rutile ctl get picture --raw > copy.png`;

const KEY_HELP = `a string, an array such as '["user",10]', or 0x… for hex`;
const AT_HELP = `transactional keys as of ${POINT_IN_TIME_HELP} (default: now)`;

/** Most long values of transactions that a scan of raw keys passes in API V1. */
const PASSED_MAX = 100_000;

/** The cluster as one command sees it. */
interface Site {
  readonly config: ClientConfig;
  readonly isTxn: boolean;
  /** Whether transactional keys are used although no flag asks for them. */
  readonly isByDefault: boolean;
  /** The timestamp of --at. */
  readonly at: bigint | undefined;
  /** Asks the cluster at the first call. */
  readonly kinds: () => Promise<ClusterKinds>;
}

async function siteOf(context: CtlContext, flags: ReadFlags): Promise<Site> {
  const [time, txn] = [flags.at, namedTxn(flags)];
  const at = time && (await context.usePd((pd) => readableIn(context, pd, time)));
  const config = await (txn === true ? context.clientOptions() : context.rawOptions());
  const isTxn = await usesTxn(config, { txn });
  let asked: Promise<ClusterKinds> | undefined;
  const kinds = (): Promise<ClusterKinds> => (asked ??= ClusterKinds.of(config, at));
  return { config, isTxn, isByDefault: isTxn && txn === undefined, at, kinds };
}

/** Runs `work`, which uses transactions; if it fails on stores that have none, says that. */
async function transactional<T>(site: Site, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    const isMismatch = error instanceof TikvError && error.code === "KV:Storage:ApiVersionNotMatched";
    if (isMismatch) checkTransactional((await site.kinds()).mode, site.at === undefined ? "omit --txn" : "omit --at");
    throw error;
  }
}

/** Returns whether `range` has raw keys that the command passes over although no flag has told it to. */
async function passesRaw({ isByDefault, kinds }: Site, range: KeyRange<Uint8Array>): Promise<boolean> {
  return isByDefault && (await kinds()).seemsToHaveRaw(range);
}

const RAW_KEY_TEXT = "there is a raw key with this name, which needs --no-txn";

/** Returns what to tell about a key that `get` has not found, if the user may have meant another one. */
async function hintFor(site: Site, given: Uint8Array, key: Uint8Array): Promise<string | undefined> {
  if (await passesRaw(site, rangeOfKey(key))) return RAW_KEY_TEXT;
  const hasString = key !== given && (await read(site, (client) => client.get(given))) !== undefined;
  return hasString ? "there is a string key with this spelling, which needs --no-array" : undefined;
}

/** Runs `work` with a reader of raw or of transactional keys. */
function read<T>(site: Site, work: (from: Client | Snapshot) => Promise<T>): Promise<T> {
  if (!site.isTxn) return withClient(site.config, work);
  return transactional(site, () => withClient(site.config, async (client) => work(await snapshotAt(client, site.at))));
}

/**
 * Puts the value that `valueFor` returns, or deletes the key if there is none, and prints that it is done. The record
 * of a collection is written with its index entries.
 */
function write(
  context: CtlContext,
  flags: PutFlags,
  given: Uint8Array,
  valueFor: (to: Client | Transaction, key: Uint8Array) => Promise<Uint8Array | undefined>,
): Promise<void> {
  return context.guard(async () => {
    const site = await siteOf(context, flags);
    const key = keyNamed(given, flags);
    const hasRawTwin = await passesRaw(site, rangeOfKey(key));
    const store = (to: Client | Transaction, value: Uint8Array | undefined): Promise<void> =>
      value === undefined ? to.delete(key) : to.put(key, value, { ttlSeconds: flags.ttl });
    const inTransaction = (client: Client): Promise<void> =>
      client.transaction(async (txn) => {
        const value = await valueFor(txn, key);
        if (!(await writeIfRecord(collectionsOf(client), txn, key, value, flags.ttl))) await store(txn, value);
      });
    if (site.isTxn) await transactional(site, () => withClient(site.config, inTransaction));
    else await withClient(site.config, async (client) => store(client, await valueFor(client, key)));
    context.printOne("ok", { ok: true });
    // A shell removes the quotes of ["user",10].
    if (key === given && flags.array === undefined && /^\[.*\]$/s.test(wordOf(given))) {
      context.note(`this key was a string, because it is not a valid array such as '["user",10]'`);
    }
    if (hasRawTwin) context.note(`this was a transactional key; ${RAW_KEY_TEXT}`);
  });
}

function get(context: CtlContext, given: Uint8Array, flags: GetFlags): Promise<void> {
  return context.guard(async () => {
    const site = await siteOf(context, flags);
    const key = keyNamed(given, flags);
    const value = await read(site, (client) => client.get(key));
    const name = shownKey(key);
    if (value === undefined) {
      const hint = await hintFor(site, given, key);
      return context.missing(hint === undefined ? "not found" : `not found; ${hint}`, {
        found: false,
        key: name,
        hint,
      });
    }
    if (flags.raw === true) return context.printBytes(value);
    const { hex } = context.options;
    const decoded = decodedText(value, hex, key);
    context.printOne(decoded ?? linesText(value, hex), {
      found: true,
      key: name,
      value: wholeText(value, hex),
      decoded,
    });
  });
}

function scan(context: CtlContext, given: RangeArguments, flags: ScanFlags): Promise<void> {
  return context.guard(async () => {
    const site = await siteOf(context, flags);
    const keys = keysNamed(given, flags);
    await read(site, (client) => printScan(context, site, client, keys, flags));
    if (await keys.some((it) => passesRaw(site, it))) context.note("the range also has raw keys, which need --no-txn");
  });
}

async function printScan(
  context: CtlContext,
  site: Site,
  client: Client | Snapshot,
  keys: RangeSet,
  flags: ScanFlags,
): Promise<void> {
  const { keysOnly: keyOnly = false, limit, reverse = false } = flags;
  const hidesVersions = !site.isTxn && (await keys.some(async (it) => (await site.kinds()).showsVersions(it)));
  const scannedMax = limit + 1 + (hidesVersions ? PASSED_MAX : 0);
  let scanned = 0;
  const stored = async function* (): AsyncGenerator<KvPair> {
    for (const range of reverse ? keys.ranges.toReversed() : keys.ranges) {
      if (scanned === scannedMax) return;
      for await (const pair of client.scan({ ...range, keyOnly, reverse, limit: scannedMax - scanned })) {
        scanned++;
        yield pair;
      }
    }
  };
  const pairs = hidesVersions ? rawPairs(site.config, client as Client, stored()) : stored();
  const rows = async function* (): AsyncGenerator<Row> {
    for await (const pair of pairs) yield pairRow(pair, keyOnly, context);
  };
  const count = await (flags.jsonl === true ? printPairLines(context, pairs, flags) : context.printUpTo(limit, rows()));
  if (count < limit && scanned === scannedMax) {
    context.note(`stopped after ${PASSED_MAX} transactional values; more raw keys may follow`);
  }
}

/** As CtlContext.printUpTo, in JSON Lines. */
async function printPairLines(
  context: CtlContext,
  pairs: AsyncIterable<KvPair>,
  { keysOnly, limit }: ScanFlags,
): Promise<number> {
  let count = 0;
  const first = async function* (): AsyncGenerator<KvPair> {
    for await (const pair of pairs) {
      if (count++ === limit) return;
      yield pair;
    }
  };
  await context.printLines(first(), ({ key, value }) => pairLine(key, keysOnly ? undefined : value));
  if (count > limit) context.stoppedAt(limit);
  return Math.min(count, limit);
}

/** Adds the commands to `ctl`. Keys and values are text, or hex after 0x. */
export function addRawCommands(ctl: Command, context: CtlContext): void {
  ctl
    .command("get")
    .description("prints the value of a key; exit code 1 if the key does not exist")
    .argument("<key>", KEY_HELP, keyOf)
    .option("--raw", "print only the bytes of the value")
    .option("--txn", TXN_HELP)
    .option("--no-txn", NO_TXN_HELP)
    .option("--array", ARRAY_HELP)
    .option("--no-array", NO_ARRAY_HELP)
    .option("--at <time>", AT_HELP, parsePointInTime)
    .action((key: Uint8Array, flags: GetFlags) => get(context, key, flags));
  ctl
    .command("put")
    .description("writes a pair")
    .argument("<key>", KEY_HELP, keyOf)
    .argument("[value]", "a string, or 0x… for hex", bytesOf)
    .option("--ttl <seconds>", "time to live; for a raw key, the stores must have TTL enabled", countFrom(1))
    .option("--raw", "read the value from standard input, byte for byte")
    .addOption(
      new Option("--view <view>", "values: store JSON as db.values does; bytes: store the value unchanged").choices(
        VIEWS,
      ),
    )
    .option("--txn", TXN_HELP)
    .option("--no-txn", NO_TXN_HELP)
    .option("--array", ARRAY_HELP)
    .option("--no-array", NO_ARRAY_HELP)
    .addHelpText("after", PUT_HELP)
    .action(async (key: Uint8Array, given: Uint8Array | undefined, flags: PutFlags) => {
      if ((given === undefined) !== (flags.raw === true)) {
        return context.fail(
          new InvalidArgumentError("specify a value, or pass --raw and write the value to standard input"),
        );
      }
      let value: Uint8Array | undefined;
      return write(context, flags, key, async (to, named) => {
        // A transaction may run twice, but the input can be read only once.
        value ??= await storedIn(flags.view, given ?? (await context.input()));
        const note = flags.view === undefined ? await checkView(to, named, value) : undefined;
        if (note !== undefined) context.note(note);
        return value;
      });
    });
  ctl
    .command("delete")
    .description("deletes a key; a missing key is not an error")
    .argument("<key>", KEY_HELP, keyOf)
    .option("--txn", TXN_HELP)
    .option("--no-txn", NO_TXN_HELP)
    .option("--array", ARRAY_HELP)
    .option("--no-array", NO_ARRAY_HELP)
    .action((key: Uint8Array, flags: SideFlags) => write(context, flags, key, async () => undefined));
  ctl
    .command("scan")
    .description("prints the pairs in [start, end)")
    .argument("[start]", "first key (default: from the beginning)", bytesOf)
    .argument("[end]", "end key, exclusive (default: to the end)", bytesOf)
    .addOption(prefixOption())
    .option("--limit <count>", "maximum number of pairs; a note says when there are more", countFrom(0), 100)
    .option("--reverse", "in reverse key order")
    .option("--keys-only", "without values")
    .option("--jsonl", "print JSON Lines, with the values of the json and values views as data")
    .option("--txn", TXN_HELP)
    .option("--no-txn", NO_TXN_HELP)
    .option("--array", ARRAY_HELP)
    .option("--no-array", NO_ARRAY_HELP)
    .option("--at <time>", AT_HELP, parsePointInTime)
    .action((start: Uint8Array | undefined, end: Uint8Array | undefined, flags: ScanFlags) =>
      scan(context, { start, end, prefix: flags.prefix }, flags),
    );
}

/** A table has one line for each pair; JSON carries any text. */
function pairRow(pair: KvPair, keyOnly: boolean, { options, showCell }: CtlContext): Row {
  const { hex, json } = options;
  const key = shownKey(pair.key, hex, json === true ? wholeText : bytesText);
  if (keyOnly) return { key };
  if (json !== true) return { key, value: showCell(pair.value, pair.key) };
  return {
    key,
    value: wholeText(pair.value, hex),
    decoded: decodedText(pair.value, hex, pair.key),
  };
}
