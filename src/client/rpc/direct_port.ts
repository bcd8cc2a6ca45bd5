/** The calls of link/direct.ts. */
import type { Result } from "../../base/index.js";
import type { SendFailure } from "./batch_conn.js";

export type DirectReply = Result<Uint8Array, SendFailure>;

export interface DirectPort {
  /** See OwnStore. */
  readonly stampsWrites: boolean;
  /** Never rejects. */
  call(
    path: string,
    request: Uint8Array,
    timeoutMs: number,
    signal?: AbortSignal,
  ): Promise<DirectReply>;
}
