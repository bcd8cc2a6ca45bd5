/** What to tell somebody who has given another port of a host for that of PD. Pure. */
import { PD_PORT, STATUS_PORT, STORE_PORT } from "../limits.js";

const OTHER_PORTS: ReadonlyMap<number, string> = new Map([
  [STORE_PORT, "a store"],
  [STATUS_PORT, "a store's status"],
  [PD_PORT + 1, "etcd's peers"],
]);

/** Returns why no PD was found at host:port, and the right address if that port is known for something else. */
export function withPortHint(address: string, reason: string): string {
  const [, host, port] = /^(.*):(\d+)$/.exec(address) ?? [];
  const owner = OTHER_PORTS.get(Number(port));
  if (owner === undefined) return reason;
  return `${reason} (by default ${port} is the port of ${owner}, and PD is at ${host}:${PD_PORT})`;
}
