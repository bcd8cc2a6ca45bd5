/** Short questions to other members over HTTP, and the hosts that they are on. */
import { once } from "node:events";
import { MIB } from "../../../base/index.js";
import {
  askHttp,
  type ClientTls,
  type HttpAnswer,
  isPortless,
  socketAddress,
} from "../../../tls/index.js";

/** A member that is silent for this long counts as dead. */
export const QUESTION_MS = 2000;
const HALF_MS = 1000;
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

/**
 * Asks for a sign of life. A second try begins halfway, with a time of its own: if this process was busy
 * itself, the first one's time has run out before its answer was read.
 */
export async function askTwice(
  address: string,
  path: string,
  tls: ClientTls | undefined,
): Promise<Heard> {
  const first = ask(address, path, tls);
  const halfway = once(AbortSignal.timeout(HALF_MS), "abort").then(() => undefined);
  const early = await Promise.race([first, halfway]);
  if (early?.answer !== undefined) return early;
  const second = ask(address, path, tls, AbortSignal.timeout(HALF_MS));
  const heard = await first;
  return heard.answer === undefined ? second : heard;
}
