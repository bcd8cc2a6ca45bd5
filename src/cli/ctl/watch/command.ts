/** `rutile ctl watch`: prints the changes of keys as JSON Lines while they happen. */
import { type Command, InvalidArgumentError } from "commander";
import { assert, type KeyRange } from "../../../base/index.js";
import type { Change, Client, Watch } from "../../../client/index.js";
import type { PdClient } from "../../../pd_client/index.js";
import { mustPd, RangeSet } from "../../../tools/import_export/index.js";
import { bytesOf, countFrom, keyOf, POINT_IN_TIME_HELP, type PointInTime, parsePointInTime } from "../arguments.js";
import {
  ARRAY_HELP,
  type Bounds,
  boundsOf,
  keyNamed,
  NO_ARRAY_HELP,
  prefixOption,
  type RangeArguments,
  rangeNamed,
  unionOfNonEmpty,
} from "../array_keys.js";
import type { CtlContext } from "../context.js";
import { decodedText, shownKey, wholeText } from "../output.js";
import { timestampIn } from "../point_in_time.js";
import { mergedChanges } from "./merge.js";

const WATCH_HELP = `
Prints one line of JSON for each change, in commit order, until interrupted. Keys and
values are strings, or hex after 0x. A key that expires is a "delete". To resume later without a gap, pass
the "checkpoint" of the last line to --since.

Examples:
  rutile ctl watch hello
  rutile ctl watch --prefix '["user"]' --initial`;

interface WatchFlags extends RangeArguments {
  readonly initial?: boolean;
  readonly since?: PointInTime;
  readonly limit?: number;
  readonly txn?: boolean;
  readonly array?: boolean;
}

const SIGNALS = ["SIGINT", "SIGTERM"] as const;

/** Adds the command to `ctl`. */
export function addWatchCommand(ctl: Command, context: CtlContext): void {
  ctl
    .command("watch")
    .description("prints the changes of a key, of prefixes or of a range as they happen, as JSON Lines")
    .argument("[key]", "one key (default: all keys that the flags select)", keyOf)
    .addOption(prefixOption())
    .option("--start <key>", "first key", bytesOf)
    .option("--end <key>", "end, exclusive", bytesOf)
    .option("--initial", "report the existing pairs first")
    .option("--since <time>", `report the changes after ${POINT_IN_TIME_HELP} (default: now)`, parsePointInTime)
    .option("--limit <count>", "exit after this many lines", countFrom(1))
    .option("--txn", "transactional keys, such as the keys of open() (the default)")
    .option("--no-txn", "raw keys; requires API V2")
    .option("--array", ARRAY_HELP)
    .option("--no-array", NO_ARRAY_HELP)
    .addHelpText("after", WATCH_HELP)
    .action((key: Uint8Array | undefined, flags: WatchFlags) =>
      context.guard(async () => {
        const targets = targetsOf(key, flags);
        await use(context, flags, (client) => follow(context, client, targets, flags));
      }),
    );
}

type Target = KeyRange | { readonly key: Uint8Array };

function targetsOf(key: Uint8Array | undefined, flags: WatchFlags): readonly Target[] {
  const given = (bounds: Bounds): Uint8Array[] => Object.values(bounds).filter(({ length }) => length > 0);
  const all = boundsOf(flags);
  if (key !== undefined) {
    if (all.flatMap(given).length === 0) return [{ key: keyNamed(key, flags) }];
    throw new InvalidArgumentError("specify a key, or a range with --prefix, --start and --end");
  }
  const named = all.map((it) => rangeNamed(it, flags));
  return unionOfNonEmpty(named.map((it) => new RangeSet([it]))).ranges;
}

async function use(
  context: CtlContext,
  { txn = true }: WatchFlags,
  work: (client: Client) => Promise<void>,
): Promise<void> {
  if (txn) return context.useClient(work);
  const { connectTool } = await import("../../../client/internal.js");
  const client = await connectTool(await context.rawOptions());
  return work(client).finally(() => client.close());
}

/** A time before the creation of a store means all its changes; only a timestamp can stem from another store. */
async function sinceIn(context: CtlContext, pd: PdClient, since: PointInTime): Promise<bigint> {
  const ts = await timestampIn(context, pd, since);
  if (since.kind === "timestamp") return ts;
  const { createdTs, restoredTs } = mustPd(await pd.getHistory());
  return ts < createdTs && restoredTs === 0n ? createdTs : ts;
}

async function follow(
  context: CtlContext,
  client: Client,
  targets: readonly Target[],
  { initial = false, limit = Number.POSITIVE_INFINITY, since }: WatchFlags,
): Promise<void> {
  let beganTs = since && (await context.usePd((pd) => sinceIn(context, pd, since)));
  const watches: Watch[] = [];
  for (const target of targets) {
    const watch = client.watch({ ...target, initial, since: beganTs });
    watches.push(watch);
    beganTs = await watch.ready;
  }
  assert(beganTs !== undefined, "a watch has a target");
  context.note(`watching the changes after ${beganTs}`);
  const end = (): void => {
    for (const watch of watches) void watch.return();
  };
  for (const signal of SIGNALS) process.once(signal, end);
  try {
    let count = 0;
    for await (const { change, checkpoint } of mergedChanges(watches, beganTs)) {
      const line = lineOf(change, checkpoint, context.options.hex === true);
      if (!(await context.printLine(line)) || ++count >= limit) break;
    }
  } finally {
    end();
    for (const signal of SIGNALS) process.off(signal, end);
  }
}

/** Timestamps are strings, because most readers of JSON would round such numbers. */
function lineOf(change: Change, checkpoint: bigint | undefined, hex: boolean): string {
  const { key, previous, timestamp, type, value } = change;
  return JSON.stringify({
    type,
    key: shownKey(key, hex, wholeText),
    value: value && wholeText(value, hex),
    decoded: value && decodedText(value, hex, key),
    previous: previous && wholeText(previous, hex),
    previous_decoded: previous && decodedText(previous, hex, key),
    timestamp: timestamp.toString(),
    checkpoint: checkpoint?.toString(),
  });
}
