export { connectBy, credentialsWith, onSession } from "./channel_internals.js";
export { allowDirectCalls, DirectCall } from "./direct_call.js";
export { directRead } from "./direct_read.js";
export { type DirectRequests, directRequests } from "./direct_requests.js";
export { mayWidenRequests } from "./flow/one_way.js";
export { HTTP2_WINDOW_BYTES, ReceiveWindows } from "./flow/receive_windows.js";
export { widenAnswers } from "./flow/wide_channel.js";
export { type CallListener, forwardCall } from "./forward_call.js";
export {
  FRAME_HEADER_BYTES,
  FrameSplitter,
  frameHeaderOf,
  frameOf,
  messageOf,
} from "./frames.js";
export { RequestReader } from "./request_reader.js";
export {
  type CallWithStream,
  divertChunks,
  http2Stream,
  lowerMessageLimit,
  newestHttp2Server,
  raiseResetLimit,
  sessionOf,
  streamsRequests,
} from "./server_internals.js";
