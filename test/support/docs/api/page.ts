/** Lays out the API reference. */
import { basename } from "node:path";
import type { Entry, Item, Member } from "./entries.js";

/** What stands before this line is the page's introduction, which is kept. */
export const MARK = "<!-- The rest is generated: REWRITE=1 node build/js/test/run.js docs/api_test -->";

const ERRORS_PAGE = basename("docs/reference/errors.md");
const OPTIONS_PAGE = basename("docs/reference/client-options.md");

/** An entry belongs to the last section that matches its "path name". */
const SECTIONS: readonly (readonly [title: string, pattern: RegExp, introduction?: string])[] = [
  ["Opening a database", /^/],
  ["Keys and values", /^src\/(format\/|client\/(types|coding|pairs))/],
  ["Transactions", /\/txn\b/],
  ["Collections", /\/collection\//],
  ["Watches", /\/watch\//],
  ["Queues", /\/queue\//],
  ["Locks", /\/locks?\b/],
  ["Backups", /\/backup\b/],
  [
    "Errors",
    /\/errors\.ts|Error$/,
    `[Errors](${ERRORS_PAGE}) explains each error. The classes extend \`ClientError\` unless noted.`,
  ],
  [
    "Adapters",
    /\/open\/(keyv|level|unstorage|source)/,
    "Import these from `rutile/keyv`, `rutile/level` and `rutile/unstorage`. " +
      "`KeyvRutile` and `rutileDriver` are also default exports.",
  ],
  ["Testing", /^src\/testing\//, "Import these from `rutile/testing`."],
];

/** These lead their sections; the rest follow by the alphabet. */
const LEADING = `open connect Client Transaction Snapshot Collection Watch Queue Lock isRetryable ClientError
  Cluster`.split(/\s+/);

/** The types whose members docs/reference/client-options.md describes, each with its heading there. */
export const CLIENT_OPTIONS: Readonly<Record<string, string>> = {
  OpenOptions: "connection-options",
  ConnectOptions: "connection-options",
  BeginOptions: "transaction-options",
  TransactionOptions: "transaction-options",
  CommitOptions: "transaction-options",
};

/** Types whose members are options. Other types without methods are results, and only name their fields. */
export const OPTIONS = /(Options|Filter|^KeyRange|^ScheduleTimes)$/;

/** Types that only serve to compute other types. They are named, not described. */
const HELPERS =
  `Sum Form BytesForm TextForm JsonForm ValuesForm FieldAt FieldBound FieldBounds FieldChoice FieldValues IndexOf KeyOf
  PathsThrough SchemaIssue SchemaResult StoredKey`.split(/\s+/);

/** Members that programs do not call themselves: those of the language's protocols, and of Keyv's. */
const isProtocol = ({ name, owner }: Member): boolean =>
  /^(\[|next$|return$|toJSON$)/.test(name) || (owner === "KeyvRutile" && name !== "constructor");

const COLUMNS_MAX = 150;

const code = (text: string): string => `\`${text}\``;

/** Never breaks before a word that would begin a block of Markdown. */
function wrap(text: string, indent = ""): string {
  const lines: string[] = [];
  for (const word of text.split(/(?<=\S) (?![-+>#|=]|\d+[.)])/)) {
    const last = lines.pop();
    if (last === undefined) lines.push(word);
    else if (last.length + word.length < COLUMNS_MAX) lines.push(`${last} ${word}`);
    else lines.push(last, indent + word);
  }
  return lines.join("\n");
}

const bullet = (text: string): string => wrap(`- ${text}`, "  ");

/** The introduction gives the usual defaults once, and a name that ends in Ms gives its unit. */
const lineOf = ({ signature, summary }: Item): string =>
  code(signature) +
  (summary && `: ${summary.replace(/, in ms(?=\.)| Default: (false|all|from the beginning)\./g, "")}`);

const hasMethods = ({ members }: Entry): boolean =>
  members.some(({ isCallable, name }) => isCallable && name !== "toJSON");

/** Returns the members that an entry does not get from an exported base. */
function ownOf(entry: Entry, all: readonly Entry[]): Member[] {
  const inherited = all.filter(({ name }) => entry.bases.includes(name)).flatMap(({ members }) => members);
  const isInherited = (member: Member): boolean =>
    inherited.some(({ name, owner }) => name === member.name && (owner === member.owner || member.summary === ""));
  return entry.members.filter((member) => !isProtocol(member) && !isInherited(member));
}

const namesOf = (items: readonly Item[]): string => items.map(({ name }) => code(name)).join(", ");

/** Returns the blocks of a type that has methods. Transactions and snapshots only name a client's calls. */
function chapterOf(entry: Entry, all: readonly Entry[]): string[] {
  const own = ownOf(entry, all);
  const client = ["Transaction", "Snapshot"].includes(entry.name)
    ? all.find(({ name }) => name === "Client")
    : undefined;
  const shared = own.filter(({ name }) => name !== "close" && client?.members.some((each) => each.name === name));
  const bases = entry.bases.filter((base) => !base.startsWith("Async"));
  const sentences = [
    entry.summary,
    bases.length > 0 && `Extends ${bases.map(code).join(", ")}.`,
    shared.length > 0 && `Like a client, it has ${namesOf(shared)}.`,
  ];
  const lines = own.filter((member) => !shared.includes(member)).map((member) => bullet(lineOf(member)));
  return [`### ${entry.name}`, wrap(sentences.filter(Boolean).join(" ")), lines.join("\n")];
}

/** Returns the list item of a type of options. Those that it picks from another export are only named. */
function optionsOf(entry: Entry, head: string, all: readonly Entry[]): string {
  const own = ownOf(entry, all);
  const picked = own.filter(({ owner }) => owner !== entry.name && all.some(({ name }) => name === owner));
  const lines = own.filter((member) => !picked.includes(member)).map(lineOf);
  if (picked[0]) lines.push(`${namesOf(picked)}: As in ${code(picked[0].owner)}.`);
  // Signatures show which calls take a type of options.
  const summary = entry.name.endsWith("Options") ? "" : entry.summary;
  return [
    bullet(lineOf({ ...entry, signature: head, summary })),
    ...lines.map((line) => wrap(`  - ${line}`, "    ")),
  ].join("\n");
}

/** Returns the list item of a function, or of a type without methods. */
function itemOf(entry: Entry, all: readonly Entry[]): string {
  const anchor = CLIENT_OPTIONS[entry.name];
  if (anchor) return bullet(`${code(entry.name)}: See [Client options](${OPTIONS_PAGE}#${anchor}).`);
  const bases = entry.bases.filter((base) => base !== "OperationOptions" && base !== "ClientError");
  const head = bases.length > 0 ? `${entry.signature} extends ${bases.join(", ")}` : entry.signature;
  if (OPTIONS.test(entry.name) && entry.members.length > 0) return optionsOf(entry, head, all);
  const fields = ownOf(entry, all).map(({ name }) => name);
  // The page on errors explains each error by its code, and literal types explain themselves.
  const isExplained = entry.bases.includes("ClientError") || / = .*["{]/.test(entry.signature);
  const signature = fields.length > 0 ? `${head} {${fields.join(", ")}}` : head;
  return bullet(lineOf({ ...entry, signature, summary: isExplained ? "" : entry.summary }));
}

const rankOf = ({ name }: Entry): number => (LEADING.includes(name) ? LEADING.indexOf(name) : LEADING.length);

export function pageOf(entries: readonly Entry[]): string {
  const all = entries.toSorted((a, b) => rankOf(a) - rankOf(b) || a.name.localeCompare(b.name, "en"));
  const titleOf = ({ name, path }: Entry) => SECTIONS.findLast(([, pattern]) => pattern.test(`${path} ${name}`))?.[0];
  const listOf = (some: readonly Entry[]): string => some.map((entry) => itemOf(entry, all)).join("\n");
  const body = SECTIONS.flatMap(([title, , introduction = ""]) => {
    const own = all.filter((entry) => titleOf(entry) === title);
    const chapters = own.filter(hasMethods);
    const helpers = own.filter(({ name }) => HELPERS.includes(name));
    const types = own.filter((entry) => !entry.isCallable && !hasMethods(entry) && !helpers.includes(entry));
    return [
      `## ${title}`,
      wrap(introduction),
      listOf(own.filter(({ isCallable }) => isCallable)),
      ...chapters.flatMap((entry) => chapterOf(entry, all)),
      own.length > types.length && types.length > 0 && "**Types**",
      listOf(types),
      helpers.length > 0 && wrap(`Helpers for type inference: ${namesOf(helpers)}.`),
    ];
  });
  return `${[MARK, ...body].filter(Boolean).join("\n\n")}\n`;
}
