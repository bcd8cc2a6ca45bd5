/** `rutile ctl` get, put, delete, scan: raw keys and values, or with --txn transactional ones. */
import { type Command, InvalidArgumentError } from "commander";
import { EMPTY_BYTES } from "../../base/index.js";
import type { KvPair, RawClient, Snapshot, Transaction } from "../../client/index.js";
import { snapshotAt, withTxnClient } from "../data/index.js";
import { bytesOf, countFrom, keyOf, timestampOf } from "./arguments.js";
import type { CtlContext } from "./context.js";
import { bytesText, type Row, wholeText } from "./output.js";

interface SideFlags {
  readonly txn?: boolean;
}

interface ReadFlags extends SideFlags {
  readonly at?: bigint;
}

interface GetFlags extends ReadFlags {
  readonly raw?: boolean;
}

interface PutFlags extends SideFlags {
  readonly ttl: number;
  readonly raw?: boolean;
}

interface ScanFlags extends ReadFlags {
  readonly prefix?: Uint8Array;
  readonly limit: number;
  readonly reverse?: boolean;
  readonly keysOnly?: boolean;
}

const PUT_HELP = `
Examples:
  rutile ctl put hello world
  rutile ctl put picture --raw < picture.png && rutile ctl get picture --raw > copy.png`;

const TXN_HELP = "a transactional key";
const AT_HELP = "with --txn: as of this timestamp (default: now)";

/** Runs `work` with a reader of raw or of transactional keys. */
async function read(
  context: CtlContext,
  { at, txn }: ReadFlags,
  work: (from: RawClient | Snapshot) => Promise<void>,
): Promise<void> {
  if (txn !== true) {
    if (at === undefined) return context.withRaw(work);
    return context.fail(new InvalidArgumentError("--at needs --txn: raw keys have no versions"));
  }
  return context.guard(async () => {
    const options = await context.clientOptions();
    await withTxnClient(options, async (client) => work(await snapshotAt(client, at)));
  });
}

/** Runs `work` with a client of raw keys, or in a transaction, and prints that it is done. */
async function write(
  context: CtlContext,
  { txn }: SideFlags,
  work: (to: RawClient | Transaction) => Promise<void>,
): Promise<void> {
  const done = (): void => context.printOne("ok", { ok: true });
  if (txn !== true) {
    return context.withRaw(async (client) => {
      await work(client);
      done();
    });
  }
  return context.guard(async () => {
    await withTxnClient(await context.clientOptions(), (client) => client.transaction(work));
    done();
  });
}

/** Adds the commands to `ctl`. Keys and values are text, or hex after 0x. */
export function addRawCommands(ctl: Command, context: CtlContext): void {
  ctl
    .command("get")
    .description("prints the value of a key; exit code 1 if there is none")
    .argument("<key>", "text; 0x… for hex", keyOf)
    .option("--raw", "prints only the bytes of the value")
    .option("--txn", TXN_HELP)
    .option("--at <timestamp>", AT_HELP, timestampOf)
    .action((key: Uint8Array, flags: GetFlags) =>
      read(context, flags, async (client) => {
        const value = await client.get(key);
        const name = bytesText(key);
        if (value === undefined) return context.missing("not found", { found: false, key: name });
        if (flags.raw === true) return context.printBytes(value);
        const text = wholeText(value, context.options.hex);
        return context.printOne(text, { found: true, key: name, value: text });
      }),
    );
  ctl
    .command("put")
    .description("writes a pair")
    .argument("<key>", "text; 0x… for hex", keyOf)
    .argument("[value]", "text; 0x… for hex", bytesOf)
    .option("--ttl <seconds>", "time to live; needs stores with TTLs", countFrom(0), 0)
    .option("--raw", "reads the value from standard input, byte for byte")
    .option("--txn", TXN_HELP)
    .addHelpText("after", PUT_HELP)
    .action(async (key: Uint8Array, given: Uint8Array | undefined, flags: PutFlags) => {
      if ((given === undefined) !== (flags.raw === true)) {
        return context.fail(
          new InvalidArgumentError("give a value, or --raw and the value as input"),
        );
      }
      if (flags.txn === true && flags.ttl > 0) {
        return context.fail(new InvalidArgumentError("--ttl is for raw keys; those of --txn stay"));
      }
      let value = given;
      return write(context, flags, async (to) => {
        // A transaction may run twice, but the input can be read only once.
        value ??= await context.input();
        await to.put(key, value, flags.txn ? {} : { ttlSeconds: flags.ttl });
      });
    });
  ctl
    .command("delete")
    .description("deletes a key; a missing key is not an error")
    .argument("<key>", "text; 0x… for hex", keyOf)
    .option("--txn", TXN_HELP)
    .action((key: Uint8Array, flags: SideFlags) =>
      write(context, flags, (from) => from.delete(key)),
    );
  ctl
    .command("scan")
    .description("prints the pairs of [start, end)")
    .argument("[start]", "first key; none: from the beginning", bytesOf)
    .argument("[end]", "end, exclusive; none: to the end", bytesOf)
    .option("--prefix <key>", "only keys that begin with it", bytesOf)
    .option("--limit <count>", "most pairs; a note says when there are more", countFrom(0), 100)
    .option("--reverse", "from the last to the first")
    .option("--keys-only", "without values")
    .option("--txn", "transactional keys")
    .option("--at <timestamp>", AT_HELP, timestampOf)
    .action((start = EMPTY_BYTES, end = EMPTY_BYTES, flags: ScanFlags) =>
      read(context, flags, async (client) => {
        const { keysOnly: keyOnly = false, limit, prefix = EMPTY_BYTES, reverse = false } = flags;
        const options = { start, end, prefix, limit: limit + 1, keyOnly };
        const pairs = reverse ? client.reverseScan(options) : client.scan(options);
        const rows: Row[] = [];
        for await (const pair of pairs) rows.push(pairRow(pair, keyOnly, context));
        if (rows.length > limit) context.stoppedAt(limit);
        context.print(rows.slice(0, limit));
      }),
    );
}

/** A table has one line for each pair; JSON carries any text. */
function pairRow(pair: KvPair, keyOnly: boolean, { options }: CtlContext): Row {
  const show = options.json === true ? wholeText : bytesText;
  const key = show(pair.key, options.hex);
  return keyOnly ? { key } : { key, value: show(pair.value, options.hex) };
}
