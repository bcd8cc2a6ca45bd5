/** Short questions to other members over HTTP. */
import { once } from "node:events";
import { MIB, rethrowAssertion } from "../../../base/index.js";
import { withDeadline } from "../../../base/timers/index.js";
import { askHttp, type ClientTls, type HttpAnswer } from "../../../rpc/tls/index.js";

const QUESTION_MS = 2000;
const ANSWER_BYTES_MAX = 8 * MIB;

/** Returns the silence after which a member counts as dead. `patience` is that of PdDeps. */
export function questionMs(patience: number): number {
  return Math.ceil(QUESTION_MS * patience);
}

export interface ProbeResult {
  /** Undefined if there was none in time. */
  readonly answer: HttpAnswer | undefined;
  readonly certificateEndMs: number | undefined;
}

/** Asks once. The reason for a silence does not matter, unless it is a certificate that has ended. */
export async function ask(
  address: string,
  path: string,
  tls: ClientTls | undefined,
  limitMs: number,
): Promise<ProbeResult> {
  let certificateEndMs: number | undefined;
  const request = {
    bytesMax: ANSWER_BYTES_MAX,
    onCertificateEnd: (endMs: number) => {
      certificateEndMs = endMs;
    },
  };

  const answer = await withDeadline(limitMs, (signal) => askHttp(address, path, { ...request, signal }, tls)).catch(
    rethrowAssertion,
  );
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
  limitMs: number,
): Promise<ProbeResult> {
  const halfMs = Math.ceil(limitMs / 2);
  const first = ask(address, path, tls, limitMs);
  const early = await withDeadline(halfMs, (halfway) =>
    Promise.race([first, once(halfway, "abort").then(() => undefined)]),
  );
  if (early?.answer !== undefined) return early;
  const second = ask(address, path, tls, halfMs);
  const heard = await first;
  return heard.answer === undefined ? second : heard;
}
