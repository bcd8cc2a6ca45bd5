/** The interface for sending direct calls (rpc/link/direct.ts). */
import type { Result } from "../../base/index.js";
import type { RequestLimits, SendFailure } from "./batch_conn.js";

export type DirectReply = Result<Uint8Array, SendFailure>;

export interface DirectPort {
  /** See OwnStore. */
  readonly stampsWrites: boolean;
  /** Returns whether direct calls can currently be sent to this address. Absent if the port leads to a single store. */
  reaches?(address: string): boolean;
  /** Never rejects. */
  call(path: string, request: Uint8Array, limits: RequestLimits, address: string): Promise<DirectReply>;
}
