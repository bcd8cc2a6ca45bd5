export { CopyProgress } from "./copy_progress.js";
export type {
  DiskTrouble,
  EtcdFacts,
  EtcdMemberFacts,
  Facts,
  HostFacts,
  MemberFacts,
  PdFacts,
  StoreFacts,
} from "./facts.js";
export { FINDING_KINDS, type Finding } from "./findings.js";
export { type Verdict, verdictOf } from "./verdict.js";
