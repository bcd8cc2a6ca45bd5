/**
 * Which of a program's Node options reach the threads and processes that Rutile starts for itself. A
 * preload belongs to the program: run again, it finds its port taken or reports everything twice. Pure.
 */

/** A flag, and its value if that is a word of its own. */
export type NodeOption = readonly [flag: string, ...values: string[]];

const PRELOADS = new Set(["-r", "--require", "--import", "--loader", "--experimental-loader"]);
/** Under Plug'n'Play no package can be found without these, not even this one. */
const RESOLVER = /(^|[\\/=])\.pnp\.(c?js|loader\.mjs)$/;

function grouped(words: readonly string[]): NodeOption[] {
  const options: [string, ...string[]][] = [];
  for (const word of words) {
    if (word.startsWith("-")) options.push([word]);
    else options.at(-1)?.push(word);
  }
  return options;
}

/** Reads as Node does: spaces separate, double quotes join, and only inside those a backslash escapes. */
function parsed(text = ""): NodeOption[] {
  const words = text.match(/(?:"(?:\\.|[^"\\])*"|[^ "])+/gs) ?? [];
  const unquoted = (quoted: string): string => quoted.slice(1, -1).replace(/\\(.)/gs, "$1");
  return grouped(words.map((word) => word.replace(/"(?:\\.|[^"\\])*"/gs, unquoted)));
}

/** Returns the flag as it was written, without a value. */
export function flagOf([word]: NodeOption): string {
  return word.replace(/=.*/s, "");
}

const nameOf = (option: NodeOption): string => flagOf(option).replaceAll("_", "-");

function isResolver(option: NodeOption): boolean {
  return PRELOADS.has(nameOf(option)) && option.some((word) => RESOLVER.test(word));
}

function isPassedOn(option: NodeOption): boolean {
  const name = nameOf(option);
  // With --input-type, Node refuses to run a file.
  return PRELOADS.has(name) ? isResolver(option) : name !== "--input-type";
}

/** Returns the value of NODE_OPTIONS that has these options. */
export function nodeOptionsText(options: readonly NodeOption[]): string {
  const quoted = (word: string): string => (/[ "]/.test(word) ? `"${word.replace(/["\\]/g, "\\$&")}"` : word);
  return options.flat().map(quoted).join(" ");
}

/** Returns the options for a thread or process that `parent` starts. */
export function ownNodeOptions(parent: Pick<NodeJS.Process, "env" | "execArgv">): NodeOption[] {
  return [
    ...parsed(parent.env.NODE_OPTIONS).filter(isPassedOn),
    ...grouped(parent.execArgv).filter(isResolver),
    ...parsed(parent.env.RUTILE_NODE_OPTIONS),
  ];
}
