/** Turns errors of TLS connections into messages that say what to do. OpenSSL's texts do not. */
import { errorMessage } from "../../base/index.js";

/** How a port refuses a connection for which it has no room. It has executed none of that connection's requests. */
export const PORT_FULL_TEXT = "the server has reached its limit of connections";
/** How a port begins its refusal of a user or of a caller without a certificate. It has executed no request either. */
export const NOT_ADMITTED_TEXT = "the port does not admit this user";

/** How a server begins its refusal of a client without any access rule. It has read no message of that call. */
export const NO_RULE_TEXT = "permission denied: no access rule names";

export function isNotAdmitted(message: string): boolean {
  return message.includes(NOT_ADMITTED_TEXT);
}

export const OTHER_SECRET_TEXT = "has another secret, or certificates instead of one";

/** By Node's and OpenSSL's codes. `%` is the server. */
const CLIENT_TEXTS: Readonly<Record<string, string>> = {
  CERT_HAS_EXPIRED: "the certificate of % has expired; renew it there",
  CERT_NOT_YET_VALID: "the certificate of % is not valid yet; check the clocks of both machines",
  SELF_SIGNED_CERT_IN_CHAIN: "the certificate of % is signed by an authority that is not in the given CA file",
  DEPTH_ZERO_SELF_SIGNED_CERT: "the certificate of % is signed by itself, not by the given CA",
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: "the certificate of % is signed by an authority that is not in the given CA file",
  UNABLE_TO_GET_ISSUER_CERT: "the certificate of % is signed by an authority that is not in the given CA file",
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: "the certificate of % is signed by an authority that is not in the given CA file",
  CERT_SIGNATURE_FAILURE: "the certificate of % is signed by another authority with the same name as the given CA",
  ERR_SSL_WRONG_VERSION_NUMBER: "% does not use TLS on this port; connect without TLS, or turn it on there",
  ERR_SSL_PACKET_LENGTH_TOO_LONG: "% does not use TLS on this port; connect without TLS, or turn it on there",
  ERR_SSL_TLSV13_ALERT_CERTIFICATE_REQUIRED: "% requires a client certificate; provide cert and key",
  ERR_SSL_SSLV3_ALERT_HANDSHAKE_FAILURE:
    "% refused the TLS handshake; it may require a client certificate (cert and key)",
  ERR_SSL_TLSV1_ALERT_UNKNOWN_CA: "% does not know the authority that signed this client's certificate",
  ERR_SSL_SSLV3_ALERT_BAD_CERTIFICATE: "% refused this client's certificate",
  ERR_SSL_SSLV3_ALERT_CERTIFICATE_EXPIRED: "% refused this client's certificate: it has expired",
};

const OTHER_AUTHORITY = /SELF_SIGNED_CERT|UNABLE_TO_VERIFY_LEAF|UNABLE_TO_GET_ISSUER/;

/** The server ended the connection during the handshake. */
const CUT_CODES = new Set(["ECONNRESET", "EPIPE"]);

/** Returns what a client's TLS error means; `isSecure`: whether the handshake was over. */
export function explainClientError(error: unknown, server: string, isSecure: boolean, hasSecret = false): string {
  const code = String((error as { readonly code?: unknown } | null)?.code ?? "");
  if (hasSecret && OTHER_AUTHORITY.test(code)) return `${server} ${OTHER_SECRET_TEXT}`;
  if (code === "ERR_TLS_CERT_ALTNAME_INVALID") {
    const reason = String((error as { readonly reason?: unknown }).reason ?? errorMessage(error));
    return `the certificate of ${server} is for other names: ${reason}`;
  }
  const known = CLIENT_TEXTS[code];
  if (known !== undefined) return known.replace("%", server);
  if (CUT_CODES.has(code)) return explainCut(server, isSecure);
  return `${errorMessage(error)}${code === "" ? "" : ` (${code})`}`;
}

/** A full port tells only a few clients at a time why it refuses, and servers of earlier versions tell none. */
const MAY_BE_FULL = "it may have too many connections, or";

/** Returns why a server may have closed a TLS connection without an answer. */
export function explainCut(server: string, isSecure: boolean): string {
  return isSecure
    ? `${server} closed the connection after the TLS handshake; it may not accept this client's certificate`
    : `${server} closed the connection during the TLS handshake; ${MAY_BE_FULL} it may not use TLS on this port`;
}

/** Returns why a server may have closed a connection without TLS that it never answered. */
export function explainPlaintextCut(server: string): string {
  return `${server} closed the connection without an answer; ${MAY_BE_FULL} it may expect TLS on this port`;
}

/** Returns why a server refused a client's TLS connection. */
export function explainServerError(error: unknown): string {
  const code = String((error as { readonly code?: unknown } | null)?.code ?? error);
  return SERVER_TEXTS[code] ?? `${errorMessage(error)}${code === "" ? "" : ` (${code})`}`;
}

const SERVER_TEXTS: Readonly<Record<string, string>> = {
  ERR_SSL_PEER_DID_NOT_RETURN_A_CERTIFICATE: "the client has no certificate",
  CERT_HAS_EXPIRED: "the client's certificate has expired",
  CERT_NOT_YET_VALID: "the client's certificate is not valid yet",
  SELF_SIGNED_CERT_IN_CHAIN: "the client's certificate is signed by an unknown authority",
  DEPTH_ZERO_SELF_SIGNED_CERT: "the client's certificate is signed by itself",
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: "the client's certificate is signed by an unknown authority",
  UNABLE_TO_GET_ISSUER_CERT: "the client's certificate is signed by an unknown authority",
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: "the client's certificate is signed by an unknown authority",
  CERT_SIGNATURE_FAILURE: "the client's certificate is signed by an unknown authority",
  ERR_SSL_TLSV1_ALERT_UNKNOWN_CA: "the client does not know the authority of this server's certificate",
  ERR_SSL_SSLV3_ALERT_CERTIFICATE_UNKNOWN: "the client does not accept this server's certificate",
  ERR_SSL_SSLV3_ALERT_BAD_CERTIFICATE: "the client does not accept this server's certificate",
  ERR_SSL_UNSUPPORTED_PROTOCOL: "the client speaks only versions below TLS 1.2",
  ERR_TLS_HANDSHAKE_TIMEOUT: "the handshake took too long",
  ECONNRESET: "the client closed the connection during the handshake; it may not accept this server's certificate",
};
