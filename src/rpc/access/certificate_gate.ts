/** The gate of a port that completes TLS handshakes without a certificate, because probes have none. */
import type { TLSSocket } from "node:tls";
import { isCertified, type UserGate } from "../net/index.js";
import { NOT_ADMITTED_TEXT } from "../tls/index.js";

const REFUSAL =
  `${NOT_ADMITTED_TEXT}: it requires a client certificate, except for probes and /metrics; ` +
  "use the cluster's secret, or a certificate that its CA has signed";

export const certificateGate: UserGate = async (socket) => (isCertified(socket as TLSSocket) ? undefined : REFUSAL);
