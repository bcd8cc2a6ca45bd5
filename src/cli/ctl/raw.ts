/** `rutile ctl` get, put, delete, scan: raw keys and values, or with --txn transactional ones. */
import { type Command, InvalidArgumentError, Option } from "commander";
import { rethrowAssertion, TikvError, ToolError } from "../../base/index.js";
import type { KeyRange, KvPair, RawClient, RawClientConfig, Snapshot, Transaction } from "../../client/index.js";
import { quoteKey } from "../../format/codec/index.js";
import {
  ClusterKinds,
  checkTransactional,
  type RangeSet,
  rawPairs,
  snapshotAt,
  withRawClient,
  withTxnClient,
} from "../../tools/import_export/index.js";
import { checkView, storedIn, VIEWS, type ViewName } from "../work/views.js";
import {
  bytesOf,
  countFrom,
  keyOf,
  POINT_IN_TIME_HELP,
  type PointInTime,
  parsePointInTime,
  rangeOfKey,
} from "./arguments.js";
import {
  ARRAY_HELP,
  type ArrayFlags,
  isSpelledAsArray,
  keyNamed,
  keysNamed,
  prefixOption,
  type RangeArguments,
} from "./array_keys.js";
import type { CtlContext } from "./context.js";
import { bytesText, decodedText, linesText, type Row, shownKey, wholeText } from "./output.js";
import { readableIn } from "./point_in_time.js";

interface SideFlags extends ArrayFlags {
  /** True with --txn, false with --no-txn, undefined without either. */
  readonly txn?: boolean;
}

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
}

const PUT_HELP = `
Examples:
  rutile ctl put hello world
  rutile ctl put --txn --array '["user",10]' '{"name":"Ada"}'
  rutile ctl put --txn --array --view values '["user",10]' '{"name":"Ada"}'
  rutile ctl put picture --raw < picture.png && rutile ctl get picture --raw > copy.png`;

const TXN_HELP = "a transactional key, such as a key of open()";
const AT_HELP = `with --txn: as of ${POINT_IN_TIME_HELP} (default: now)`;

const NO_TXN_HELP = "raw keys, without checking for transactional ones";
/** Most long values of transactions that a scan of raw keys passes in API V1. */
const PASSED_MAX = 100_000;

/** The cluster as one command sees it. */
interface Site {
  readonly config: RawClientConfig;
  /** The timestamp of --at. */
  readonly at: bigint | undefined;
  /** Asks the cluster at the first call. */
  readonly kinds: () => Promise<ClusterKinds>;
}

async function siteOf(context: CtlContext, { at: time, txn }: ReadFlags): Promise<Site> {
  const at = time && (await context.usePd((pd) => readableIn(context, pd, time)));
  const config = await (txn === true ? context.clientOptions() : context.rawOptions());
  let asked: Promise<ClusterKinds> | undefined;
  return { config, at, kinds: () => (asked ??= ClusterKinds.of(config, at)) };
}

/** Runs `work`, which uses transactions; if it fails on stores that have none, says that. */
async function transactional<T>(site: Site, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    const isMismatch = error instanceof TikvError && error.code === "KV:Storage:ApiVersionNotMatched";
    if (isMismatch) checkTransactional((await site.kinds()).mode, "omit --txn");
    throw error;
  }
}

/** Returns whether `range` has keys of the kind that the command does not take. */
async function hasOtherKind({ kinds }: Site, { txn }: SideFlags, range: KeyRange<Uint8Array>): Promise<boolean> {
  if (txn === false) return false;
  return txn ? (await kinds()).seemsToHaveRaw(range) : (await kinds()).hasTransactional(range);
}

/** Returns a text that says how to reach a key of the kind that the command did not take. */
function otherKeyText({ txn }: SideFlags): string {
  return txn
    ? "there is a raw key with this name; run the command without --txn to use it"
    : "there is a transactional key with this name, which needs --txn";
}

function keyIn({ kinds }: Site, given: Uint8Array, flags: SideFlags): Promise<Uint8Array> {
  return keyNamed(given, flags, async (key) => (await kinds()).hasKeys(rangeOfKey(key), flags.txn));
}

/**
 * Returns whether a read without a flag takes transactional keys. It does only in a cluster that has no
 * raw keys but strays: elsewhere a script must be able to rely on "not found".
 */
async function readsTransactional(site: Site, { txn }: SideFlags): Promise<boolean> {
  // Who names a column family asks for what is stored there.
  if (txn !== undefined || site.config.cf) return false;
  return (await site.kinds()).isTransactional(PASSED_MAX);
}

/** Runs `work` with the cluster of a command that reads. */
function reading(context: CtlContext, flags: ReadFlags, work: (site: Site) => Promise<void>): Promise<void> {
  return context.guard(async () => {
    if (flags.txn !== true && flags.at !== undefined) {
      throw new InvalidArgumentError("--at needs --txn: raw keys have no versions");
    }
    await work(await siteOf(context, flags));
  });
}

/** Runs `work` with a reader of raw or of transactional keys. */
function read<T>(site: Site, { txn }: SideFlags, work: (from: RawClient | Snapshot) => Promise<T>): Promise<T> {
  if (txn !== true) return withRawClient(site.config, work);
  return transactional(site, () =>
    withTxnClient(site.config, async (client) => work(await snapshotAt(client, site.at))),
  );
}

/**
 * Looks at a raw write that no flag has asked for, and returns a note if it may miss what was meant.
 * Throws ToolError if it would miss the very key that `get` shows. It does not take that key instead:
 * a script for raw keys would then overwrite or delete the data of another program.
 */
async function checkRawWrite(site: Site, key: Uint8Array): Promise<string | undefined> {
  // Whether the cluster serves this client is for the write to find out.
  const kinds = await site.kinds().catch(rethrowAssertion);
  if (kinds === undefined) return undefined;
  const own = rangeOfKey(key);
  if (!(await kinds.hasTransactional(own))) {
    const isDoubtful = kinds.showsVersions || (await kinds.isTransactional());
    return isDoubtful ? "the cluster holds transactional keys, which need --txn" : undefined;
  }
  // A client with the rights for a prefix can ask only about its key.
  const usesRaw =
    site.config.cf ||
    (await kinds.seemsToHaveRaw(own)) ||
    ((await kinds.seemsToHaveRaw({}, PASSED_MAX)) && !(await kinds.isTransactional(PASSED_MAX)));
  if (usesRaw) return otherKeyText({});
  throw new ToolError(
    `${quoteKey(key)} is a transactional key, like the keys of open(), and was not changed; ` +
      "pass --txn to change it, or --no-txn for a raw key with this name",
  );
}

/** Runs `work` with a client of raw keys, or in a transaction, and prints that it is done. */
function write(
  context: CtlContext,
  flags: SideFlags,
  given: Uint8Array,
  work: (to: RawClient | Transaction, key: Uint8Array) => Promise<void>,
): Promise<void> {
  return context.guard(async () => {
    const site = await siteOf(context, flags);
    const key = await keyIn(site, given, flags);
    let doubt: string | undefined;
    if (flags.txn === true) {
      await transactional(site, () =>
        withTxnClient(site.config, (client) => client.transaction((txn) => work(txn, key))),
      );
    } else {
      await withRawClient(site.config, async (client) => {
        if (flags.txn === undefined) doubt = await checkRawWrite(site, key);
        await work(client, key);
      });
    }
    context.printOne("ok", { ok: true });
    if (key === given && isSpelledAsArray(given)) {
      context.note("this key was a string; pass --array for the array key");
    }
    if (doubt !== undefined) context.note(`this was a raw key; ${doubt}`);
  });
}

function get(context: CtlContext, given: Uint8Array, flags: GetFlags): Promise<void> {
  return reading(context, flags, async (site) => {
    const key = await keyIn(site, given, flags);
    let value = await read(site, flags, (client) => client.get(key));
    // A server is spared the question: scripts on raw keys ask it often.
    const mayHide = value !== undefined && flags.txn === undefined && context.dataPath() !== undefined;
    if (mayHide && (await hasOtherKind(site, flags, rangeOfKey(key)))) {
      context.note(`this is a raw key; ${otherKeyText(flags)}`);
    }
    let isOther = value === undefined && (await hasOtherKind(site, flags, rangeOfKey(key)));
    if (isOther && (await readsTransactional(site, flags))) {
      value = await read(site, { txn: true }, (client) => client.get(key));
      isOther = false;
    }
    const name = shownKey(key);
    if (value === undefined) {
      const hint = isOther ? otherKeyText(flags) : undefined;
      return context.missing(isOther ? `not found; ${hint}` : "not found", {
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
  return reading(context, flags, async (site) => {
    const keys = await keysNamed(given, flags, async (it) => {
      const kinds = await site.kinds();
      return it.prefix.length > 0 ? kinds.hasTexts(it, flags.txn) : kinds.hasKeys(it, flags.txn);
    });
    const prefersTxn = await readsTransactional(site, flags);
    const hasStrays =
      prefersTxn && (await keys.some(async (it) => (await site.kinds()).seemsToHaveRaw(it, PASSED_MAX)));
    const isTxn = hasStrays ? await keys.some((it) => hasOtherKind(site, flags, it)) : prefersTxn;
    const chosen = isTxn ? { ...flags, txn: true } : flags;
    await read(site, chosen, (client) => printScan(context, site, client, keys, chosen));
    if (isTxn && hasStrays) context.note("the range also has a few raw keys, which a scan with --no-txn shows");
  });
}

async function printScan(
  context: CtlContext,
  site: Site,
  client: RawClient | Snapshot,
  keys: RangeSet,
  flags: ScanFlags,
): Promise<void> {
  const { keysOnly: keyOnly = false, limit, reverse = false, txn } = flags;
  const hidesVersions = txn !== true && (await site.kinds()).showsVersions;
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
  const pairs = hidesVersions ? rawPairs(site.config, client as RawClient, stored()) : stored();
  const rows = async function* (): AsyncGenerator<Row> {
    for await (const pair of pairs) yield pairRow(pair, keyOnly, context);
  };
  const count = await context.printUpTo(limit, rows());
  if (count < limit && scanned === scannedMax) {
    context.note(`stopped after ${PASSED_MAX} transactional values; more raw keys may follow`);
  }
  // Who asks for transactional keys and finds some does not miss the raw ones.
  if ((txn === true && count > 0) || !(await keys.some((it) => hasOtherKind(site, flags, it)))) return;
  context.note(
    txn
      ? "the range has raw keys, which a scan without --txn shows"
      : "the range has transactional keys, which only a scan with --txn shows",
  );
}

/** Adds the commands to `ctl`. Keys and values are text, or hex after 0x. */
export function addRawCommands(ctl: Command, context: CtlContext): void {
  ctl
    .command("get")
    .description("prints the value of a key; exit code 1 if the key does not exist")
    .argument("<key>", "a string, or 0x… for hex", keyOf)
    .option("--raw", "print only the bytes of the value")
    .option("--txn", TXN_HELP)
    .option("--no-txn", NO_TXN_HELP)
    .option("--array", ARRAY_HELP)
    .option("--at <time>", AT_HELP, parsePointInTime)
    .action((key: Uint8Array, flags: GetFlags) => get(context, key, flags));
  ctl
    .command("put")
    .description("writes a pair")
    .argument("<key>", "a string, or 0x… for hex", keyOf)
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
        await to.put(named, value, { ttlSeconds: flags.ttl });
        if (note !== undefined) context.note(note);
      });
    });
  ctl
    .command("delete")
    .description("deletes a key; a missing key is not an error")
    .argument("<key>", "a string, or 0x… for hex", keyOf)
    .option("--txn", TXN_HELP)
    .option("--no-txn", NO_TXN_HELP)
    .option("--array", ARRAY_HELP)
    .action((key: Uint8Array, flags: SideFlags) => write(context, flags, key, (from, named) => from.delete(named)));
  ctl
    .command("scan")
    .description("prints the pairs in [start, end)")
    .argument("[start]", "first key (default: from the beginning)", bytesOf)
    .argument("[end]", "end key, exclusive (default: to the end)", bytesOf)
    .addOption(prefixOption())
    .option("--limit <count>", "maximum number of pairs; a note says when there are more", countFrom(0), 100)
    .option("--reverse", "in reverse key order")
    .option("--keys-only", "without values")
    .option("--txn", "transactional keys")
    .option("--no-txn", NO_TXN_HELP)
    .option("--array", ARRAY_HELP)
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
