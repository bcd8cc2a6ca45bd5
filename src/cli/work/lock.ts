/** `rutile ctl lock`: the named locks of `db.lock()`. */
import { type Command, InvalidArgumentError } from "commander";
import { rethrowAssertion, ToolError } from "../../base/index.js";
import type { Client, Transaction } from "../../client/index.js";
import type { LockUser } from "../../client/internal.js";
import { quoteKey } from "../../format/codec/index.js";
import { countFrom, keyOf } from "../ctl/arguments.js";
import { keyNamed } from "../ctl/array_keys.js";
import type { CtlContext } from "../ctl/context.js";
import type { Row } from "../ctl/output.js";

const HELP = `
A holder renews its lock at least every 10 s. Of the calls that wait in one client, only the earliest is listed.
For the locks that transactions put on keys, see ctl locks.

Examples:
  rutile ctl lock                                    list all holders and waiters
  rutile ctl lock free '["leader"]'                  forcibly release a lock`;

const FREE_HELP = `
The next waiter gets the lock immediately. Transactions that the holder guards with it fail from then on, but
a live holder learns of the loss only at its next renewal, up to 10 s later, or, if it cannot reach
the store, when its lease expires. Stop the holder first if you can.`;

const NAME_HELP = `the lock's name: a string, 0x… for hex, or an array such as '["leader"]'`;

/** Adds the commands to `ctl`. */
export function addLockCommands(ctl: Command, context: CtlContext): void {
  const group = ctl
    .command("lock")
    .description("lists and releases the named locks of db.lock()")
    .addHelpText("after", HELP);
  group
    .command("list", { isDefault: true })
    .description("lists each lock's holder, and its waiters in order")
    .argument("[name]", `${NAME_HELP}; none: all`, keyOf)
    .option("--limit <count>", "most lines", countFrom(1), 100)
    .action((name: Uint8Array | undefined, { limit }: { limit: number }) =>
      context.withClient((client) => client.transaction((txn) => list(context, txn, name, limit))),
    );
  group
    .command("free")
    .description("forcibly releases a lock")
    .argument("<name>", NAME_HELP, keyOf)
    .option("--token <token>", "only if the holder still has this fencing token", tokenOf)
    .addHelpText("after", FREE_HELP)
    .action((name: Uint8Array, { token }: { token?: string }) =>
      context.withClient((client) => free(context, client, name, token)),
    );
}

function tokenOf(text: string): string {
  if (/^\d{1,20}$/.test(text)) return text;
  throw new InvalidArgumentError("Expected a token, as printed by ctl lock.");
}

async function firstUser(txn: Transaction, name?: Uint8Array): Promise<LockUser | undefined> {
  const { lockUsers } = await import("../../client/internal.js");
  for await (const user of lockUsers(txn, name)) return user;
  return undefined;
}

/** Tells who has asked `ctl locks` that there are locks of the other kind. */
export async function noteNamedLocks(context: CtlContext): Promise<void> {
  // It is only a hint, and the command's rights may not reach there.
  const user = await context.useClient((client) => client.transaction((txn) => firstUser(txn))).catch(rethrowAssertion);
  if (user !== undefined) context.note("programs hold or wait for named locks, which rutile ctl lock shows");
}

const timeOf = (ms: number | undefined): string | undefined => (ms === undefined ? ms : new Date(ms).toJSON());

function rowOf({ showKey }: CtlContext, user: LockUser): Row {
  const { name, process, renewedMs, role, sinceMs, token, ttlSeconds } = user;
  const times = { since: timeOf(sinceMs), renewed: timeOf(renewedMs), ttl_s: ttlSeconds };
  return { lock: showKey(name), role, process, ...times, token };
}

async function list(
  context: CtlContext,
  txn: Transaction,
  given: Uint8Array | undefined,
  limit: number,
): Promise<void> {
  const { lockUsers } = await import("../../client/internal.js");
  const name = given && keyNamed(given);
  const rows = async function* (): AsyncGenerator<Row> {
    for await (const user of lockUsers(txn, name)) yield rowOf(context, user);
  };
  await context.printUpTo(limit, rows());
}

async function free(context: CtlContext, client: Client, given: Uint8Array, token: string | undefined): Promise<void> {
  const { freeLock } = await import("../../client/internal.js");
  // After a conflict, the lock may have passed on to one that the operator has not meant.
  let meant = token;
  const holder = await client.transaction(async (txn) => {
    const name = keyNamed(given);
    const user = await firstUser(txn, name);
    if (user?.role !== "holder") throw new ToolError(`nobody holds the lock ${quoteKey(name)}; see rutile ctl lock`);
    meant ??= user.token;
    if (user.token !== meant)
      throw new ToolError(
        `the holder of ${quoteKey(name)} has the token ${user.token}, not ${meant}, and keeps the lock`,
      );
    await freeLock(txn, name);
    return user;
  });
  context.print([{ ...rowOf(context, holder), role: "former holder" }]);
  context.note("if that holder is alive and can reach the store, it learns of the loss within 10 s");
}
