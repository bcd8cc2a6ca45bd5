/** The face for clients, which must not load the listeners. */
export {
  FRAME_HEADER_BYTES,
  FrameSplitter,
  firstMessageOf,
  frameHeaderOf,
  frameOf,
  messageOf,
} from "./grpc_frames.js";
