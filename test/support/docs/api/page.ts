/** Lays out the API reference. */
import type { Entry, Member } from "./entries.js";

/** What stands before this line is the page's introduction, which is kept. */
export const MARK = "<!-- The rest is generated: REWRITE=1 node build/js/test/run.js docs/api_test -->";

/** An entry belongs to the last section that matches its "path name". */
const SECTIONS: readonly (readonly [title: string, pattern: RegExp])[] = [
  ["Opening a database", /^/],
  ["Keys and values", /^src\/(format\/|client\/(types|coding|pairs))|ScanArguments$/],
  ["Transactions", /\/txn\b/],
  ["Collections", /\/collection\//],
  ["Watches", /\/watch\//],
  ["Queues", /\/queue\//],
  ["Locks", /\/locks?\b/],
  ["Backups", /\/backup\b/],
  ["Errors", /\/errors\.ts|Error$/],
  ["Adapters", /\/open\/(keyv|level|unstorage|source)/],
  ["Testing", /^src\/testing\//],
];

/** These lead their sections; the rest follow by the alphabet. */
const LEADING = `open Client OpenTarget OpenOptions connect ConnectTarget ConnectOptions Transaction Snapshot Watch
  Collection Queue Lock ClientError Cluster`.split(/\s+/);
const COLUMNS_MAX = 120;

const linkTo = (heading: string): string => `[${heading}](#${heading.toLowerCase().replaceAll(" ", "-")})`;
const code = (text: string): string => (text.includes("`") ? `\`\` ${text} \`\`` : `\`${text}\``);
const unique = (names: readonly string[]): string[] => [...new Set(names)];

/** Never breaks before a word that would begin a block of Markdown. */
function wrap(text: string, indent = ""): string {
  const lines: string[] = [];
  for (const word of text.trim().split(/ (?![-+>#|=]|\d+[.)])/)) {
    const last = lines.pop();
    if (last === undefined) lines.push(word);
    else if (last.length + word.length < COLUMNS_MAX) lines.push(`${last} ${word}`);
    else lines.push(last, indent + word);
  }
  return lines.join("\n");
}

const bullet = (text: string): string => wrap(`- ${text}`, "  ");

function originOf({ isTypeOnly, modules: [module] }: Entry): string {
  if (module === undefined) return " (not exported)";
  if (isTypeOnly) return " (exported as a type)";
  return module === "rutile" ? "" : ` (from ${code(module)})`;
}

/** A member is described once: under the export that declares it, or else under the first that inherits it. */
function homeOf({ name, owner }: Member, all: readonly Entry[]): string {
  const holders = all.filter(({ members }) => members.some((each) => each.owner === owner && each.name === name));
  return holders.some((entry) => entry.name === owner && entry.modules.length > 0)
    ? owner
    : (holders[0]?.name ?? owner);
}

function blocksOf(entry: Entry, all: readonly Entry[]): string[] {
  const homes = entry.members.map((member) => homeOf(member, all));
  const at = (home: string): Member[] => entry.members.filter((_, i) => homes[i] === home);
  const others = (names: readonly string[]): string[] => unique(names).filter((name) => name !== entry.name);
  const own = at(entry.name).map(({ comment, signature }) => code(signature) + (comment && ` — ${comment}`));
  const inherited = others(homes).map(
    (home) => `As in ${linkTo(home)}: ${unique(at(home).map(({ name }) => code(name))).join(", ")}.`,
  );
  const shown = [entry, ...at(entry.name)].flatMap(({ signature }) => signature.split(/\W+/));
  const types = others(entry.mentions).filter((name) => shown.includes(name));
  return [
    `### ${entry.name}`,
    wrap(code(entry.signature) + originOf(entry) + (entry.comment && ` — ${entry.comment}`)),
    [...own, ...inherited].map(bullet).join("\n"),
    types.length > 0 ? wrap(`Types: ${types.sort().map(linkTo).join(", ")}.`) : "",
  ];
}

function rankOf({ modules, name }: Entry): number {
  if (LEADING.includes(name)) return LEADING.indexOf(name);
  return LEADING.length + (modules.length > 0 ? 0 : 1);
}

export function pageOf(entries: readonly Entry[]): string {
  const sorted = entries.toSorted((a, b) => rankOf(a) - rankOf(b) || a.name.localeCompare(b.name, "en"));
  const titleOf = ({ name, path }: Entry) => SECTIONS.findLast(([, pattern]) => pattern.test(`${path} ${name}`))?.[0];
  const sections = SECTIONS.map(([title]) => ({
    title,
    own: sorted.filter((entry) => titleOf(entry) === title),
  }));
  const all = sections.flatMap(({ own }) => own);
  const contents = sections.map(({ own, title }) => {
    const exported = own.filter(({ modules }) => modules.length > 0);
    return bullet(`**${linkTo(title)}**: ${exported.map(({ name }) => linkTo(name)).join(", ")}`);
  });
  const body = sections.flatMap(({ own, title }) => [`## ${title}`, ...own.flatMap((entry) => blocksOf(entry, all))]);
  return `${[MARK, contents.join("\n"), ...body].filter(Boolean).join("\n\n")}\n`;
}
