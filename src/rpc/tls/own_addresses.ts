/**
 * The addresses under which others reach this process. Behind mapped ports or NAT they do not work from
 * inside, yet the process learns them from PD like any other address: its store calls its PD, and PD's
 * garbage collection and page call both. So connections to them go straight to the listening socket.
 * Certificates are still checked against the advertised name.
 */

/** Advertised host:port → host:port that works from inside. Bounded by the ports of the process. */
const listening = new Map<string, string>();

/** A socket that listens on all interfaces; that of IPv6 takes connections of IPv4 too. */
const ALL_INTERFACES = /^(?:0\.0\.0\.0|\[[0:]+\])(?=:\d+$)/;

/** Notes that `advertised` leads to the socket of this process that is bound to `bound`. */
export function addOwnAddress(advertised: string, bound: string): void {
  listening.set(advertised, bound.replace(ALL_INTERFACES, "127.0.0.1"));
}

/** Returns the host:port to connect to in order to reach `address`. */
export function dialAddress(address: string): string {
  return listening.get(address) ?? address;
}
