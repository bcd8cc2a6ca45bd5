/** The calls of link/direct.ts. */
import type { Result } from "../../base/index.js";
import type { RequestLimits, SendFailure } from "./batch_conn.js";

export type DirectReply = Result<Uint8Array, SendFailure>;

export interface DirectPort {
  /** See OwnStore. */
  readonly stampsWrites: boolean;
  /** Returns whether a store that says it serves direct calls gets them. A port without it leads to one store. */
  reaches?(address: string): boolean;
  /** Never rejects. */
  call(path: string, request: Uint8Array, limits: RequestLimits, address: string): Promise<DirectReply>;
}
