/** The errors of the client advise a program. The user of `rutile ctl` has flags in place of its options. */

export const TLS_ADVICE = "pass --secret-file or set RUTILE_SECRET, or pass --certs";

/** What the client says, and what the command says in its place. */
export const ADVICE: readonly (readonly [ofClient: string, ofCommand: string])[] = [
  ["put the cluster's secret in the URL, or give the option tls", TLS_ADVICE],
  ["; with the option apiVersion the client connects without asking one", ": rutile ctl stores"],
  [
    "Use connect(), which asks the stores, or set the client's apiVersion to theirs",
    "Omit --api-version, or specify the stores' API version",
  ],
  ["it may expect TLS on this port", `it may expect TLS on this port: ${TLS_ADVICE}`],
  ["Raise timeoutMs", "Raise --timeout"],
  ["Leave the option cf out", "Omit --cf"],
  ["cf: transactions cannot", "--cf: transactions cannot"],
  ["keyspace: API", "--keyspace: API"],
  ["with initial: true", "with --initial"],
  [", or raise entryBytesMax", ""],
  [", or raise txnBytesMax", ""],
  ["; transaction(fn) does so by itself", ""],
];

/** Returns a message whose advice names flags. */
export function withFlags(message: string): string {
  return ADVICE.reduce((text, [from, to]) => text.replaceAll(from, to), message);
}
