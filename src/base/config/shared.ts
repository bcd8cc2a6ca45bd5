/** Keys that PD and a store have in common, besides those of the log. */
import { accessRules } from "./access.js";
import { SHORTHAND_FIELDS } from "./membership.js";
import { bool, filePath, oneOf, texts } from "./schema.js";

/** "auto" chooses at start. */
const ENGINE_BINDINGS = ["auto", "librocksdb", "rocksdb", "memory"] as const;

/** PD and TiKV name the key of the authorities differently. */
export const CA_DOC = "CA certificates (PEM) used to verify clients and other members.";

export const SHARED_FIELDS = {
  ...SHORTHAND_FIELDS,
  "engine.binding": oneOf(
    ENGINE_BINDINGS,
    "auto",
    "librocksdb = the system's library; rocksdb = the bundled engine; memory = nothing is " +
      "written to disk; auto = librocksdb if it loads, otherwise rocksdb.",
  ),
  "engine.library": filePath("Path of librocksdb; empty = search for it."),
  "security.redact-info-log": bool(false, "Whether the log shows ? instead of keys."),
  "security.insecure": bool(
    false,
    "Whether to serve everybody who can reach a port, without a secret or certificates.",
  ),
  "security.cert-path": filePath(
    "This process's certificate (PEM), for the connections that it accepts and makes; empty = no TLS.",
  ),
  "security.key-path": filePath("The private key of security.cert-path (PEM, not encrypted)."),
  "security.cert-allowed-cn": texts(
    "Common names of certificates that clients may use; empty = any certificate that the CA has signed.",
  ),
  "security.access-rules": accessRules(
    "Access rules, each of which lets one client read, write or administer keys with a prefix; none = no restrictions.",
  ),
} as const;
