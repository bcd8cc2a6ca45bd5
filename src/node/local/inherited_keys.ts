/** The part of a configuration that a parent passes on to the members that it starts. */
import { type Loaded, MEMBERSHIP_FIELDS, tlsPaths } from "../../base/config/index.js";

/**
 * Keys that need a different value for each member; their values in a configuration file are
 * ignored.
 */
export const CHOSEN_KEYS: ReadonlySet<string> = new Set([
  "name",
  "data-dir",
  "client-urls",
  "advertise-client-urls",
  "pd.endpoints",
  "storage.data-dir",
  "server.addr",
  "server.advertise-addr",
  "server.status-addr",
  "server.advertise-status-addr",
  "server.host",
  ...Object.keys(MEMBERSHIP_FIELDS),
]);

/** Returns the keys that the user has set and that hold for all members. */
export function inheritedKeys(config: Loaded<"start">): Pick<Loaded<"start">, "given" | "values"> {
  const given = new Set([...config.given].filter((key) => !CHOSEN_KEYS.has(key)));
  const values = { ...config.values };
  const tls = tlsPaths(values);
  if (tls !== undefined) {
    // PD and stores name this key differently.
    for (const key of ["security.ca-path", "security.cacert-path"] as const) {
      values[key] = tls.files.ca;
      given.add(key);
    }
  }
  return { given, values };
}
