/** Short questions to other members over HTTP, and the hosts that they are on. */
import { MIB } from "../../../base/index.js";
import {
  askHttp,
  type ClientTls,
  type HttpAnswer,
  isPortless,
  socketAddress,
} from "../../../tls/index.js";

/**
 * A member that is silent for this long, twice, counts as dead. Twice, because this process may have been
 * busy itself.
 */
const TRY_MS = 1000;
const TRIES = 2;
/** How long other questions may take: they run beside those tries. */
export const QUESTION_MS = TRIES * TRY_MS;
const ANSWER_BYTES_MAX = 8 * MIB;
const THIS_MACHINE = /^(localhost|::1?|0\.0\.0\.0)$/;

/** Returns the host of a URL or of host:port. The usual names of this machine are one host. */
export function hostOf(url: string): string {
  const address = url.replace(/^\w+:\/\/|\/$/g, "");
  const host = socketAddress(address).host.toLowerCase();
  return isPortless(address) || THIS_MACHINE.test(host) ? "127.0.0.1" : host || "unknown";
}

export interface Heard {
  /** Undefined if there was none in time. */
  readonly answer: HttpAnswer | undefined;
  readonly certificateEndMs: number | undefined;
}

/** Asks once. The reason for a silence does not matter, unless it is a certificate that has ended. */
export async function ask(
  address: string,
  path: string,
  tls: ClientTls | undefined,
  signal = AbortSignal.timeout(QUESTION_MS),
): Promise<Heard> {
  let certificateEndMs: number | undefined;
  const request = {
    signal,
    bytesMax: ANSWER_BYTES_MAX,
    onCertificateEnd: (endMs: number) => {
      certificateEndMs = endMs;
    },
  };

  const answer = await askHttp(address, path, request, tls).catch(() => undefined);
  return { answer, certificateEndMs };
}

/** Asks for a sign of life. */
export async function askTwice(
  address: string,
  path: string,
  tls: ClientTls | undefined,
): Promise<Heard> {
  for (let tries = 1; ; tries++) {
    const heard = await ask(address, path, tls, AbortSignal.timeout(TRY_MS));
    if (heard.answer !== undefined || tries === TRIES) return heard;
  }
}
