/** Finds a cluster's secret in any text, and the keys of S3 in a text that was meant as a URL, however it was typed. */

/** PERSISTED: how the secret of a cluster begins. A secret in a wrong place, such as a path, is recognized by it. */
export const SECRET_PREFIX = "rutsec_";
const CLUSTER_SECRETS = new RegExp(`(${SECRET_PREFIX})[\\w-]+`, "gi");

/** A directory of such a name would show the secret to all who can list its parent. */
export const SECRET_IN_PATH_TEXT = "this holds a cluster's secret; give a path on this machine, not a program's URL";

export function hasClusterSecret(text: string): boolean {
  return text.search(CLUSTER_SECRETS) >= 0;
}

/** Every error and log line passes here. */
export function withoutClusterSecrets(text: string): string {
  return text.replace(CLUSTER_SECRETS, "$1…");
}

/** The name of a parameter that holds a key, in the spellings of BR and of the environment. */
const KEY_PARAMETER = /(?:(?:access|secret)[-_]?key(?:[-_]?id)?|session[-_]?token)(?:=|%3d)/i;
const KEY_VALUES = new RegExp(`(${KEY_PARAMETER.source})[^\\s'"]+`, "gi");
const S3_QUERY = /(\bs3:[^\s?]{0,2048}\?)[^\s'"]+/gi;
const USER_AND_PASSWORD = /(:\/+)[^\s/:]{1,256}:[^\s@]{1,256}@/g;

export function namesSecret(text: string): boolean {
  return KEY_PARAMETER.test(text);
}

/** Returns a message without the secrets of the URLs that it quotes. */
export function withoutSecrets(message: string): string {
  return withoutClusterSecrets(message)
    .replace(USER_AND_PASSWORD, "$1…@")
    .replace(S3_QUERY, "$1…")
    .replace(KEY_VALUES, "$1…");
}
