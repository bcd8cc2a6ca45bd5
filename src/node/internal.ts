/** The face for open(). It has only types: the nodes run in a thread, which loads their code. */
export type { FromNode, LeaseRequest, SentError, ToNode } from "./thread/protocol.js";
