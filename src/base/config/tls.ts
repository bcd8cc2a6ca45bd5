/** Relations between the keys of TLS, and what they mean together. */
import { isHttps } from "./schema.js";
import type { Problem } from "./toml.js";

/** The values that matter here; each role has some of them. */
interface TlsValues {
  readonly "security.secret": string;
  readonly "security.secret-file": string;
  readonly "security.insecure": boolean;
  readonly "security.ca-path"?: string;
  readonly "security.cacert-path"?: string;
  readonly "security.cert-path": string;
  readonly "security.key-path": string;
  readonly "security.cert-allowed-cn": readonly string[];
  readonly "security.access-rules": readonly unknown[];
  readonly "pd.endpoints"?: readonly string[];
  readonly join?: readonly string[];
  readonly "client-urls"?: readonly string[];
  readonly "advertise-client-urls"?: readonly string[];
}

/** Where certificates come from, and the keys that say so. With a secret, the three paths are empty. */
export interface TlsPaths {
  readonly files: {
    readonly ca: string;
    readonly cert: string;
    readonly key: string;
    readonly secret?: string;
    readonly secretFile?: string;
  };
  readonly names: { readonly ca: string; readonly cert: string; readonly key: string; readonly secret: string };
  readonly allowedNames: readonly string[];
}

/** Returns the key and the path of the authorities: PD's key or TiKV's, `start` has both. */
function authorityOf(values: TlsValues): { readonly key: keyof TlsValues; readonly path: string } {
  const { "security.ca-path": ofStore, "security.cacert-path": ofPd = "" } = values;
  return ofStore === undefined || (ofStore === "" && ofPd !== "")
    ? { key: "security.cacert-path", path: ofPd }
    : { key: "security.ca-path", path: ofStore };
}

/** Returns the certificates of a configuration; undefined without TLS. */
export function tlsPaths(values: TlsValues): TlsPaths | undefined {
  const { "security.cert-path": cert, "security.key-path": key } = values;
  const { "security.secret": secret, "security.secret-file": secretFile } = values;
  if (cert + secret + secretFile === "") return undefined;
  const authority = authorityOf(values);
  return {
    files: { ca: authority.path, cert, key, ...(secretFile === "" ? secret !== "" && { secret } : { secretFile }) },
    names: {
      ca: authority.key,
      cert: "security.cert-path",
      key: "security.key-path",
      secret: secretFile === "" ? "RUTILE_SECRET (security.secret)" : "security.secret-file",
    },
    allowedNames: values["security.cert-allowed-cn"],
  };
}

/** Returns the key that gives the secret; undefined without one. */
function secretKeyOf(values: TlsValues): string | undefined {
  return (["security.secret-file", "security.secret"] as const).find((key) => values[key] !== "");
}

/** Returns whether clients must prove who they are. A PD with a certificate but no authority only encrypts. */
export function checksClients(values: TlsValues): boolean {
  return secretKeyOf(values) !== undefined || authorityOf(values).path !== "";
}

/** Returns whether the user has decided who gets in: clients with certificates, or everybody. */
export function hasChosenSecurity(values: TlsValues): boolean {
  return checksClients(values) || values["security.insecure"];
}

/** Returns whether the secret is one that the process has chosen, because the user gave none (cli/own_secret.ts). */
export function hasOwnSecret({
  given,
  values,
}: {
  readonly given: ReadonlySet<string>;
  readonly values: TlsValues;
}): boolean {
  return values["security.secret-file"] !== "" && !given.has("security.secret-file");
}

/** Keys whose addresses may be written as URLs. */
export const URL_KEYS = ["pd.endpoints", "join", "client-urls", "advertise-client-urls"] as const;

/** Returns which keys of TLS are missing beside others. `needsCa`: as in TiKV; PD does without. */
export function checkTls(
  checked: { readonly values: TlsValues; where(key: string): string },
  needsCa: boolean,
): Problem[] {
  const { values } = checked;
  const problems: Problem[] = [];
  const add = (key: string, text: string): void => {
    problems.push({ where: checked.where(key), text: `${key}: ${text}` });
  };
  const authority = authorityOf(values);
  const paths = [
    [authority.key, authority.path],
    ["security.cert-path", values["security.cert-path"]],
    ["security.key-path", values["security.key-path"]],
  ] as const;
  const given = paths.find(([, path]) => path !== "")?.[0];
  const missing = paths.filter(([key, path]) => path === "" && (needsCa || key !== authority.key)).map(([key]) => key);
  const secret = secretKeyOf(values);
  if (given !== undefined && secret !== undefined) {
    add(secret, `${given} is set too, by ${checked.where(given)}; use a secret or certificates`);
  } else if (given !== undefined && missing.length > 0) add(given, `TLS also needs ${missing.join(" and ")}`);
  // Left in place, it would open the cluster on the day that the secret is forgotten.
  if (values["security.insecure"] && checksClients(values)) {
    add("security.insecure", `${secret ?? authority.key} is set too; remove one of them`);
  }
  for (const key of ["security.cert-allowed-cn", "security.access-rules"] as const) {
    if (checksClients(values) || values[key].length === 0) continue;
    add(key, `clients are identified by their certificates, which need a secret or ${authority.key}`);
  }
  if ((given ?? secret) !== undefined) return problems;
  for (const key of URL_KEYS) {
    const url = values[key]?.find(isHttps);
    if (url === undefined) continue;
    const keys = paths.map(([path]) => path).join(", ");
    add(key, `given "${url}", but this process has no certificates; set a secret or ${keys}, or write http://`);
  }
  return problems;
}
