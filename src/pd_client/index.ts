export {
  type CallFailure,
  callUnary,
  deadlineAfter,
  openChannel,
  openUploadChannel,
} from "./channel.js";
export { PdClient, type PdClientConfig } from "./client.js";
export { converted, regionInfo } from "./convert.js";
export { isLeaderless, isUnimplemented } from "./failure.js";
export type { GcBarrier, GcState, History, TxnSafePointAdvance } from "./gc.js";
export { askPdAt, type HttpFailure } from "./http.js";
export { Line } from "./line.js";
export { addressOf, PD_CLIENT_DEFAULTS, type PdClientOptions } from "./options.js";
export { type Expected, Silence } from "./silence.js";
export type * from "./types.js";
