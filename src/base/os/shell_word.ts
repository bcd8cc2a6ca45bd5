/** Quotes the words of the commands that messages print. */

/** Returns a text as one word of a shell. */
export function shellWord(text: string): string {
  if (process.platform === "win32") return /^[\w:./\\-]+$/.test(text) ? text : `"${text}"`;
  return /^[\w@%+:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;
}
