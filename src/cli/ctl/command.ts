/**
 * `rutile ctl`: its flags and its commands. Most use only the wire protocols, so they work with any TiKV and PD. An
 * error is one line on stderr and exit code 1, wrong usage 2.
 */
import { type Command, Option } from "commander";
import { distinctAddresses } from "../../base/index.js";
import { addBackupCommands } from "../backup/commands.js";
import { addDataCommands } from "../data/commands.js";
import { addPageCommand } from "../directory/page.js";
import { onlyReads } from "../directory/reading.js";
import { CTL_DESCRIPTION, dataDirOf, pathOf } from "../flags.js";
import { addHostCommands } from "../host/command.js";
import { addRecoverCommand } from "../recover/command.js";
import { ListOption, listOf, repeatText } from "../repeats.js";
import { addCollectionCommands } from "../work/collection.js";
import { addLockCommands } from "../work/lock.js";
import { addQueueCommands } from "../work/queue.js";
import { secondsOf, urlOf } from "./arguments.js";
import { addClusterCommands } from "./cluster.js";
import { addCompactCommand } from "./compact.js";
import { addConfigCommands } from "./config/command.js";
import { API_VERSIONS, CtlContext, type CtlOptions } from "./context.js";
import { addDrainCommands } from "./drain.js";
import { addGcCommands } from "./gc.js";
import { addMemberCommands } from "./member.js";
import { addOperatorCommands } from "./operator.js";
import { type CtlIo, PROCESS_IO } from "./output.js";
import { addRaftCommand } from "./raft.js";
import { addRawCommands } from "./raw.js";
import { addReplicaCommands } from "./replicas.js";
import { addSchedulerCommands } from "./scheduler.js";
import { addStatusCommand } from "./status/command.js";
import { addStoreCommands } from "./store.js";
import { addTxnCommands } from "./txn.js";
import { addUnsafeCommands } from "./unsafe.js";
import { addWatchCommand } from "./watch/command.js";

const HELP = `
Keys and values are strings, or hex after 0x; a key may be an array such as '["user",10]'.
Each command has its own --help.

Examples:
  rutile ctl status                                      check whether any one host may fail now
  rutile ctl put hello world                             write a pair that open() and transactions can read
  rutile ctl get hello                                   read it; --no-txn reads a raw key
  rutile ctl --data-dir ./data scan                      list the keys of open("./data"), even while it runs
  rutile ctl watch hello                                 print the changes of a key as they happen
  rutile ctl collection scan customer                    print the records of a collection as JSON Lines
  rutile ctl queue && rutile ctl lock                    list the queues and named locks of programs
  rutile ctl export pairs.jsonl                          write pairs to a file that ctl import can read
  rutile ctl undo --prefix '["user"]' --at 5m            preview reverting these keys by five minutes
  rutile ctl mvcc account/alice                          show the versions and the lock of a transactional key
  rutile ctl locks && rutile ctl resolve-locks           list locks, then resolve the locks of dead transactions
  rutile ctl txn                                         show running and waiting transactions on each store
  rutile ctl gc                                          show the safe points, and what holds them back
  rutile ctl stores && rutile ctl regions                list the stores, and the regions that they hold
  rutile ctl drain 1                                     move all leaders off store 1 before a restart
  rutile ctl raft 2                                      show the Raft log of region 2 on each of its stores`;

const COMMANDS_BY_TASK = {
  "Read and write keys:": [addRawCommands, addWatchCommand],
  "Manage collections, queues and named locks:": [addCollectionCommands, addQueueCommands, addLockCommands],
  "Copy, back up and undo:": [addDataCommands, addBackupCommands],
  "Inspect the cluster:": [addStatusCommand, addPageCommand, addClusterCommands],
  "Change hosts, stores and settings:": [
    addHostCommands,
    addMemberCommands,
    addStoreCommands,
    addDrainCommands,
    addConfigCommands,
  ],
  "Balance Regions and free space:": [addOperatorCommands, addSchedulerCommands, addGcCommands, addCompactCommand],
  "Inspect transactions and replicas:": [addTxnCommands, addRaftCommand, addReplicaCommands],
  "Recover from a loss:": [addRecoverCommand, addUnsafeCommands],
};

const PD_DEFAULT: readonly string[] = ["127.0.0.1:2379"];

/**
 * `region` and `import` have a --key of their own, whose value arrives at the --key of ctl too: see CtlContext.takeKey.
 * So that flag is a list, although each of its meanings takes one value.
 */
function refuseRepeatedKey({ cert, certs, key = [] }: CtlOptions, command: Command): void {
  const hasOwn =
    command.options.some(({ long }) => long === "--key") && (command.name() === "import" || command.args.length === 0);
  const hasBoth = hasOwn && (cert ?? certs) !== undefined;
  if (key.length > (hasBoth ? 2 : 1)) command.error(repeatText("--key"));
}

/** Returns `before` and the addresses of a value of --pd, whose other parts become options of `ctl`. */
function takeUrl(ctl: Command, text: string, before: readonly string[]): readonly string[] {
  const { addresses, path, query, secret } = urlOf(text);
  if (secret !== undefined) ctl.setOptionValue("secret", secret);
  // These choose the keys. The other options of a URL only tune a program's client.
  const options = new URLSearchParams(query);
  for (const [name, value] of Object.entries({ keyspace: options.get("keyspace") ?? path, cf: options.get("cf") })) {
    if (value && ctl.getOptionValueSource(name) !== "cli") ctl.setOptionValue(name, value);
  }
  return distinctAddresses([...before, ...addresses]);
}

/** Adds `ctl` to the program. */
export function registerCtl(program: Command, io: CtlIo = PROCESS_IO): void {
  const ctl: Command = program
    .command("ctl")
    .description(CTL_DESCRIPTION)
    .addOption(
      new ListOption(
        "--pd, --pd-endpoints <list>",
        "placement drivers, or a URL as for open(); the default port is 2379",
      )
        .argParser((text, before: readonly string[]) => takeUrl(ctl, text, before === PD_DEFAULT ? [] : before))
        .default(PD_DEFAULT, PD_DEFAULT.join()),
    )
    .option("--data-dir <dir>", "use a data directory instead of --pd, whether or not it is open", dataDirOf)
    .addOption(
      new Option("--engine-binding <name>", "engine.binding, for directories that ctl opens").env(
        "RUTILE_ENGINE_BINDING",
      ),
    )
    .addOption(
      new Option("--engine-library <file>", "engine.library, for directories that ctl opens").env(
        "RUTILE_ENGINE_LIBRARY",
      ),
    )
    .addOption(
      new Option("--api-version <version>", "key mode of the stores; auto = detect it")
        .choices(API_VERSIONS)
        .default("auto"),
    )
    .option("--keyspace <name>", "the keyspace (API V2 only)", "DEFAULT")
    .option("--cf <name>", "column family", "")
    .option("--timeout <seconds>", "timeout of one request", secondsOf, 10)
    .option("--secret-file <file>", "the cluster's secret, instead of RUTILE_SECRET or the URL's", pathOf)
    .option("--certs <dir>", "a directory written by rutile cert, instead of the next three flags; turns TLS on")
    .option("--cacert <file>", "CA certificates of the cluster (PEM); turns TLS on")
    .option("--cert <file>", "this client's certificate (PEM)")
    .addOption(
      new ListOption("--key <file>", "the private key of --cert (PEM); must precede the command").argParser(
        listOf(String),
      ),
    )
    .option("--json", "print one JSON document instead of a table")
    .option("--hex", "print keys and values as hex")
    .option("--full", "do not shorten long values in tables")
    .addHelpText("after", HELP);
  const context = new CtlContext(ctl, io);
  ctl.hook("preAction", (_, command) => {
    refuseRepeatedKey(context.options, command);
    context.onlyReads = onlyReads(ctl, command);
  });
  ctl.hook("postAction", () => context.close());
  for (const [task, adders] of Object.entries(COMMANDS_BY_TASK)) {
    ctl.commandsGroup(task);
    for (const add of adders) add(ctl, context);
  }
  ctl.commandsGroup("Help:").helpCommand(true);
}
