/** The face for clients, which must not load the listeners. */
export { FrameSplitter, frameOf, messageOf } from "./grpc_frames.js";
