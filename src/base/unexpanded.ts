/** Recognizes paths that were written for a shell, and that no shell has read. */

/** Such as "~/b", "~me/b", "$HOME/b" and "%APPDATA%\b". */
const UNEXPANDED = /^(?:~|\$[{(a-z_]|%\w+%)/i;

export const UNEXPANDED_TEXT =
  'the path begins with "~" or a variable, which only a shell expands; write the full path, or ' +
  'for a directory with that name, prefix it with "./"';

export function looksUnexpanded(path: string): boolean {
  return UNEXPANDED.test(path);
}

/** Returns whether a directory at `path` would be created in another place than was meant. One that exists is taken. */
export function isUnexpanded(path: string, exists: (path: string) => boolean): boolean {
  return looksUnexpanded(path) && !exists(path);
}
