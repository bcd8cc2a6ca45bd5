/** Finds the keys of S3 in a text that was meant as a URL, however badly it was typed. */

/** The name of a parameter that holds a key, in the spellings of BR and of the environment. */
const KEY_PARAMETER = /(?:(?:access|secret)[-_]?key(?:[-_]?id)?|session[-_]?token)(?:=|%3d)/i;
const KEY_VALUES = new RegExp(`(${KEY_PARAMETER.source})[^\\s']+`, "gi");
const S3_QUERY = /(\bs3:[^\s?]{0,2048}\?)[^\s']+/gi;
const USER_AND_PASSWORD = /(:\/+)[^\s/:]{1,256}:[^\s@]{1,256}@/g;

export function namesSecret(text: string): boolean {
  return KEY_PARAMETER.test(text);
}

/** Returns a message without the secrets of the URLs that it quotes. */
export function withoutSecrets(message: string): string {
  return message.replace(USER_AND_PASSWORD, "$1…@").replace(S3_QUERY, "$1…").replace(KEY_VALUES, "$1…");
}
