/** `rutile ctl usage`: keys and bytes by prefix. */

import type { Command } from "commander";
import { EMPTY_BYTES, roundedSize } from "../../base/index.js";
import { bytesOf, countFrom } from "../ctl/arguments.js";
import { ARRAY_HELP, type ArrayFlags, keyNamed } from "../ctl/array_keys.js";
import type { CtlContext } from "../ctl/context.js";

const HELP = `
Groups transactional keys by the next part of an array, or up to the next / : or ! of a text. Bytes are those of
keys and values, without compression and old versions. A figure with ~ is estimated from a sample and file sizes.

Examples:
  rutile ctl usage
  rutile ctl usage tenant7/
  rutile ctl usage '["user"]'`;

export function addUsageCommand(ctl: Command, context: CtlContext): void {
  ctl
    .command("usage")
    .description("keys and bytes by prefix, the largest first")
    .argument("[prefix]", "only keys with this prefix", bytesOf)
    .option(
      "--limit <count>",
      "maximum number of groups; further keys share one row",
      countFrom(1),
      100,
    )
    .option("--array", ARRAY_HELP)
    .addHelpText("after", HELP)
    .action((given = EMPTY_BYTES, flags: ArrayFlags & { readonly limit: number }) =>
      context.withTxn(async (admin) => {
        const prefix = await keyNamed(
          given,
          flags,
          async (it) => (await admin.usage(it, 0)).length > 0,
        );
        const groups = await admin.usage(prefix, flags.limit);
        if (groups.length === 0)
          context.note("no transactional key found; raw keys are not included");
        context.print(
          groups.map(({ bytes, isEstimate, keys, kind, name }) => {
            const [shown, mark] = [context.showKey(name), isEstimate ? "~" : ""];
            if (context.options.json === true)
              return { prefix: shown, kind, keys, bytes, estimated: isEstimate };
            return {
              size: mark + roundedSize(bytes),
              keys: mark + keys,
              prefix: kind === "rest" ? `(all from ${shown} on)` : shown,
            };
          }),
        );
      }),
    );
}
