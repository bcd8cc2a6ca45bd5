/** The `tls` option of clients. */
import { errorMessage, invalidValueText, optionsProblem, TEXT, TikvError } from "../base/index.js";
import { Certificates, type ClientTls } from "../rpc/tls/index.js";
import { invalidArgument } from "./errors.js";

/**
 * Secures all connections of a client. `{}` accepts certificates signed by the certificate authorities that Node.js
 * trusts.
 */
export interface TlsOptions {
  /** The cluster's secret, which the URL may give too. It replaces `ca`, `cert` and `key`. */
  readonly secret?: string | undefined;
  /** A file with the cluster's secret. New connections follow its changes. */
  readonly secretFile?: string | undefined;
  /** The certificates of the cluster's certificate authority, as a path or PEM text. */
  readonly ca?: string | undefined;
  /** This client's certificate, as a path or PEM text, if the cluster requires one. */
  readonly cert?: string | undefined;
  /** The private key of `cert`, as a path or PEM text. */
  readonly key?: string | undefined;
  /** The name in the servers' certificates, if it differs from the host that the client connects to. */
  readonly serverName?: string | undefined;
  /** A token that is listed in the cluster's access rules. */
  readonly token?: string | undefined;
}

/** Returns the option of a client that connects as `tls` says. */
export function tlsOptionOf(tls: ClientTls | undefined): TlsOptions | undefined {
  if (tls === undefined) return undefined;
  // Paths rather than their contents, so that the client follows a renewal.
  const { ca, cert, key, secret, secretFile } = tls.certificates.source;
  return { ca, cert, key, secret, secretFile, serverName: tls.serverName, token: tls.token };
}

const KINDS = { secret: TEXT, secretFile: TEXT, ca: TEXT, cert: TEXT, key: TEXT, serverName: TEXT, token: TEXT };
const NAMES = { ca: "tls.ca", cert: "tls.cert", key: "tls.key" };

/**
 * Reads the certificates of a client. Throws InvalidArgument if they cannot be used, or if an endpoint
 * is "https://…" and there are none.
 */
export function openTls(options: TlsOptions | undefined, endpoints: readonly string[]): ClientTls | undefined {
  if (options === undefined) {
    const secure = endpoints.findIndex((endpoint) => endpoint.trim().startsWith("https:"));
    if (secure < 0) return undefined;
    const expected = '"http://…", or the option tls: { ca, cert, key }';
    throw invalidArgument(invalidValueText(`pdEndpoints[${secure}]`, endpoints[secure], expected));
  }
  const problem = optionsProblem("tls", options, KINDS);
  if (problem !== undefined) throw invalidArgument(problem);
  try {
    const { serverName = "", token } = options;
    const names = { ...NAMES, secret: options.secretFile ? "tls.secretFile" : "the secret" };
    return { certificates: new Certificates(options, names), serverName, token };
  } catch (error) {
    if (error instanceof TikvError) throw invalidArgument(errorMessage(error));
    throw error;
  }
}
