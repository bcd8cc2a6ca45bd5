/** `rutile ctl usage`: keys and bytes by prefix. */

import type { Command } from "commander";
import {
  compareBytes,
  EMPTY_BYTES,
  errorMessage,
  type KeyRange,
  keyInRange,
  rethrowAssertion,
  roundedSize,
} from "../../base/index.js";
import type { TxnAdmin, Usage } from "../../client/internal.js";
import { ClusterKinds } from "../../tools/import_export/index.js";
import { bytesOf, countFrom } from "../ctl/arguments.js";
import { ARRAY_HELP, type ArrayFlags, keyNamed, NO_ARRAY_HELP } from "../ctl/array_keys.js";
import type { CtlContext } from "../ctl/context.js";
import { listOf } from "../repeats.js";
import { withRawSource } from "./raw_usage.js";

const HELP = `
Groups keys by the next part of an array, or up to the next / : or ! of a string. Sizes count
keys and values, uncompressed and without old versions. A figure marked ~ is estimated from the files on
disk, which lack the newest writes. Raw keys are shown in separate rows, which are computed by reading all raw pairs.

Examples:
  rutile ctl usage
  rutile ctl usage tenant7/ tenant8/
  rutile ctl usage '["user"]'`;

const ESTIMATE_NOTE = "estimates count the files on disk, which lack the newest writes and still hold deleted keys";

/** Without --no-txn; see RawSearch. */
const SEARCHED_PAGES_MAX = 32;

interface UsageFlags extends ArrayFlags {
  readonly limit: number;
  /** Undefined: both kinds. */
  readonly txn?: boolean;
}

type Group = Usage & { readonly raw?: true };

/** Returns the groups of the kinds of keys that the flags name, the largest first. */
async function groupsOf(
  context: CtlContext,
  admin: TxnAdmin,
  given: Uint8Array[],
  flags: UsageFlags,
): Promise<Group[]> {
  const { isPassing, rangeBelow, usageBelow } = await import("../../client/internal.js");
  const { txn } = flags;
  const config = await context.rawOptions();
  const kinds = txn === true ? undefined : await ClusterKinds.of(config);
  const hasTxn = txn !== false && kinds?.mode !== "V1TTL";
  const notes = new Set<string>();
  const rawBelow = async (prefix: Uint8Array, limit: number): Promise<Group[]> => {
    if (kinds === undefined) return [];
    const search = { pagesLeft: hasTxn ? SEARCHED_PAGES_MAX : Number.POSITIVE_INFINITY };
    try {
      const groups = await withRawSource(config, kinds, rangeBelow(prefix), search, (it) =>
        usageBelow(it, prefix, limit),
      );
      if (search.pagesLeft < 0) notes.add("the search for raw keys stopped early; use --no-txn to find all of them");
      return groups.map((group) => ({ ...group, raw: true }));
    } catch (error) {
      rethrowAssertion(error);
      if (!hasTxn || isPassing(error)) throw error;
      // A client may have the right to transactional keys only.
      notes.add(`raw keys are not included: ${errorMessage(error)}`);
      return [];
    }
  };
  const below = async (prefix: Uint8Array, limit: number): Promise<Group[]> => [
    ...(hasTxn ? await usageBelow(await admin.usageSource(), prefix, limit) : []),
    ...(await rawBelow(prefix, limit)),
  ];
  const prefixes = given.map((each) => keyNamed(each, flags));
  const groups: Group[] = [];
  let counted: KeyRange | undefined;
  for (const prefix of prefixes.sort(compareBytes)) {
    // The keys of a prefix within another one would be counted twice.
    if (counted !== undefined && keyInRange(prefix, counted.start, counted.end)) continue;
    counted = rangeBelow(prefix);
    for (const group of await below(prefix, flags.limit)) groups.push(group);
  }
  for (const note of notes) context.note(note);
  return groups.sort((a, b) => b.bytes - a.bytes);
}

export function addUsageCommand(ctl: Command, context: CtlContext): void {
  ctl
    .command("usage")
    .description("shows key counts and sizes by prefix, largest first")
    .argument("[prefixes...]", "only keys with one of these prefixes", listOf(bytesOf))
    .option(
      "--limit <count>",
      "maximum number of groups of each prefix and kind; further keys share one row",
      countFrom(1),
      100,
    )
    .option("--txn", "only transactional keys")
    .option("--no-txn", "only raw keys")
    .option("--array", ARRAY_HELP)
    .option("--no-array", NO_ARRAY_HELP)
    .addHelpText("after", HELP)
    .action((given: Uint8Array[], flags: UsageFlags) =>
      context.withTxn(async (admin) => {
        const groups = await groupsOf(context, admin, given.length === 0 ? [EMPTY_BYTES] : given, flags);
        if (groups.length === 0) context.note("no key found");
        if (groups.some(({ isEstimate }) => isEstimate)) context.note(ESTIMATE_NOTE);
        const hasRaw = groups.some(({ raw }) => raw);
        context.print(
          groups.map(({ bytes, isEstimate, keys, kind, name, raw }) => {
            const [shown, mark] = [context.showKey(name), isEstimate ? "~" : ""];
            if (context.options.json === true)
              return {
                prefix: shown,
                kind,
                keys,
                bytes,
                estimated: isEstimate,
                ...(raw && { raw }),
              };
            return {
              size: mark + roundedSize(bytes),
              keys: mark + keys,
              ...(hasRaw && { type: raw ? "raw" : "txn" }),
              prefix: kind === "rest" ? `(all from ${shown} on)` : shown,
            };
          }),
        );
      }),
    );
}
