/** Keys that PD and a store have in common, besides those of the log. */
import { ok } from "../index.js";
import { accessRules } from "./access.js";
import { SHORTHAND_FIELDS } from "./membership.js";
import { bool, field, filePath, kept, oneOf, quote, texts } from "./schema.js";

/** "auto" chooses at start. */
const ENGINE_BINDINGS = ["auto", "librocksdb", "rocksdb", "memory"] as const;

/** PD and TiKV name the key of the authorities differently. */
export const CA_DOC = "CA certificates (PEM) used to verify clients and other members.";

/** Its form is checked where no message quotes it (src/rpc/tls/secret.ts), and /config does not show it. */
const SECRET = field<string>(
  { parse: (value) => ok(String(value)), format: quote, toJson: (value) => (value === "" ? "" : "…") },
  "",
  "The cluster's secret, as `rutile secret` prints it. It turns TLS on, and admits only those who have it.",
);

export const SHARED_FIELDS = {
  ...SHORTHAND_FIELDS,
  "engine.binding": oneOf(
    ENGINE_BINDINGS,
    "auto",
    "librocksdb = the system's library; rocksdb = the bundled engine; memory = nothing is " +
      "written to disk; auto = librocksdb if it loads, otherwise rocksdb.",
  ),
  "engine.library": filePath("Path of librocksdb; empty = search for it."),
  "security.redact-info-log": bool(true, "Whether the log of a store or PD shows ? instead of keys."),
  "security.secret": SECRET,
  "security.secret-file": filePath("A file with the secret, which is read again when it changes. It overrides secret."),
  "security.insecure": bool(
    false,
    "Whether to serve everybody who can reach a port, without a secret or certificates.",
  ),
  "security.cert-path": filePath(
    "This process's certificate (PEM), for the connections that it accepts and makes; empty = none.",
  ),
  "security.key-path": filePath("The private key of security.cert-path (PEM, not encrypted)."),
  "security.cert-allowed-cn": kept(
    texts(
      "Common names of certificates that clients may use; empty = any certificate that the CA has signed. " +
        "A directory that had names requires this key.",
    ),
  ),
  "security.access-rules": kept(
    accessRules(
      "Access rules, each of which lets one client read, write or administer keys with a prefix; " +
        "none = no restrictions. A directory that had rules requires this key.",
    ),
  ),
} as const;
