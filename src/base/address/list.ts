/**
 * The one reader of PD's addresses, for open(), connect(), `--pd`, `--join` and the keys behind them. It
 * takes them as people type and paste them. Pure.
 */
import { describeGiven } from "../given.js";
import { PD_PORT, PORT_MAX } from "../limits.js";
import { err, ok, type Result } from "../result.js";
import { hasClusterSecret } from "../secrets.js";

/** The parts of "rutile://SECRET@h1,h2/keyspace?option=value". */
export interface ClusterUrl {
  /** Its form is not checked yet. */
  readonly secret?: string;
  /** "host:port" or "[ipv6]:port", with "https://" before it if that was given. At least one, none twice. */
  readonly addresses: readonly string[];
  /** Without its outer slashes. */
  readonly path: string;
  readonly query: string;
}

/** Chats and word processors add the curly quotes and the characters without width. */
const QUOTES = "\"'`‘’“”";
const BLANKS = "\\s\\u200b\\u2060";
const SEPARATORS = new RegExp(`[,;${QUOTES}${BLANKS}]+`);
const WRAPPED = new RegExp(`^[${BLANKS}]*[${QUOTES}]+([^${QUOTES}]*)[${QUOTES}]+[,;${BLANKS}]*$`);
/** A list in JSON or TOML. Its quotes tell it from an IPv6 address. */
const BRACKETED = new RegExp(`^[${QUOTES}]*\\[\\s*([${QUOTES}].*)\\][${QUOTES}]*$`, "s");

const SCHEME = /^([a-z][a-z0-9+.-]*):\/\//i;
const SCHEMES = ["", "http", "https", "rutile"];
const HOST_AND_PORT = /^(?:\[(.*)\]|([\p{L}\p{N}_][\p{L}\p{M}\p{N}_.-]*))(?::(\d{1,5}))?$/u;

/** Returns what stands between the quotes of a text; undefined if it is not in quotes. */
export function insideQuotes(text: string): string | undefined {
  return WRAPPED.exec(text)?.[1]?.trim();
}

function unwrapped(given: string): string {
  const text = insideQuotes(given) ?? given.trim();
  return BRACKETED.exec(text)?.[1] ?? text;
}

function entriesOf(list: string): string[] {
  return list.split(SEPARATORS).filter((entry) => entry !== "");
}

function isIpv6(host: string): boolean {
  const [, address] = /^([0-9a-f:.]+)(%[\w.-]+)?$/i.exec(host) ?? [];
  return address !== undefined && URL.canParse(`http://[${address}]`);
}

/** Returns "host:port". The host keeps its case, because members compare it with their own. */
function withPort(given: string): string | undefined {
  if (isIpv6(given)) return `[${given}]:${PD_PORT}`;
  const [, ipv6, name, digits] = HOST_AND_PORT.exec(given) ?? [];
  const port = Number(digits ?? PD_PORT);
  if (port < 1 || port > PORT_MAX) return undefined;
  if (ipv6 !== undefined) return isIpv6(ipv6) ? `[${ipv6}]:${port}` : undefined;
  // A number alone is a port without its host.
  if (name === undefined || /^\d+$/.test(given)) return undefined;
  const isWrongIp = /^\d+\.[\d.]*$/.test(name) && !URL.canParse(`http://${name}`);
  return isWrongIp ? undefined : `${name}:${port}`;
}

function readEntry(entry: string): Result<string, string> {
  const [prefix = "", name = ""] = SCHEME.exec(entry) ?? [];
  const scheme = name.toLowerCase();
  if (!SCHEMES.includes(scheme))
    return err(`an address begins with ${prefix}, but only rutile://, http:// and https:// are supported`);
  const [, host = "", rest = ""] = /^([^/?]*)(.*?)\/*$/.exec(entry.slice(prefix.length)) ?? [];
  const address = withPort(host);
  const wrong = `${describeGiven(entry)} is not a valid address`;
  if (address === undefined) {
    const ipv6 = /::|(:.*){7}/.test(host) ? `; IPv6 is written [ADDRESS]:${PD_PORT}` : "";
    return err(wrong + ipv6);
  }
  if (rest !== "") return err(`${wrong}, because it has a path or options`);
  return ok(scheme === "https" ? `https://${address}` : address);
}

/** Returns addresses without those that an earlier one equals, in any case. */
export function distinctAddresses(addresses: readonly string[]): string[] {
  const keys = addresses.map((address) => address.toLowerCase());
  return addresses.filter((address, at) => keys.indexOf(address.toLowerCase()) === at);
}

/** Reads a URL of a cluster, or plain addresses. The error says what is wrong, and shows no password. */
export function parseClusterUrl(given: string): Result<ClusterUrl, string> {
  const whole = unwrapped(given);
  const [, scheme = "", secret = "", rest = ""] = /^(rutile:\/\/)?([^@/]*)@(.*)$/is.exec(whole) ?? [];
  const hasSecret = hasClusterSecret(secret);
  const text = hasSecret ? scheme + rest : whole;
  // As the name of a host, it would be sent to a name server.
  if (hasClusterSecret(text)) return err("a secret belongs in front of the addresses, as in rutile://SECRET@host");
  // The slashes of a further address in the list begin no path.
  const url = /^rutile:\/\/((?::\/\/|\/(?=\s*[,;])|[^/?])*)([^?]*)\??(.*)$/is.exec(text);
  const [, list = text, path = "", query = ""] = url ?? [];
  // A password may have a slash, and then its end seems to be the path.
  if (`${list}${path}`.includes("@"))
    return err(
      'the text before "@" is not a secret that rutile secret has printed, and PD accepts no user or password',
    );
  const addresses: string[] = [];
  for (const entry of entriesOf(list)) {
    const read = readEntry(entry);
    if (!read.ok) return read;
    addresses.push(read.value);
  }
  if (addresses.length === 0) return err("the string contains no address");
  const inner = path.replaceAll(/^\/+|\/+$/g, "");
  return ok({ addresses: distinctAddresses(addresses), path: inner, query, ...(hasSecret && { secret }) });
}

/** As parseClusterUrl(), where a secret, a keyspace and options have no meaning. */
export function parseAddresses(given: string): Result<readonly string[], string> {
  const url = parseClusterUrl(given);
  if (!url.ok) return url;
  const { addresses, path, query, secret } = url.value;
  if (secret !== undefined) return err("a secret has no effect here");
  return path + query === "" ? ok(addresses) : err("a keyspace or options have no effect here");
}

/** Whether an entry is an address rather than the name of a file: it has an IP or a port. */
function isPlainlyAddress(entry: string): boolean {
  const host = entry.replace(/^.*@/, "");
  const isIp = /^(localhost|\d+(\.\d+){3,})(:|$)/i.test(host);
  return isIp || /^[^:]*:\d+$/.test(host) || isIpv6(host.replace(/^\[(.*)\].*$/, "$1"));
}

/**
 * Returns whether a text that could be a path was probably meant as addresses, well formed or not. A single
 * name without a port was not: nothing tells db.example from data.db.
 */
export function looksLikeAddresses(given: string): boolean {
  const text = unwrapped(given);
  if (/^[^/\\]*[a-z0-9]{2}:\/\/|^https?:|^(rutile|https?)\/\/[^/]+:\d/i.test(text)) return true;
  const [head = ""] = text.split(/[/\\?]/, 1);
  const entries = entriesOf(head);
  if (!/[,;]/.test(head)) return isPlainlyAddress(entries[0] ?? "");
  return entries.some(isPlainlyAddress) || parseAddresses(head).ok;
}
