export {
  backup,
  cdcpb,
  coprocessor,
  deadlock,
  debugpb,
  diagnosticspb,
  encryptionpb,
  eraftpb,
  errorpb,
  etcdserverpb,
  grpc,
  import_sstpb,
  keyspacepb,
  kvrpcpb,
  meta_storagepb,
  metapb,
  mvccpb,
  pdpb,
  raft_cmdpb,
  raft_serverpb,
  replication_modepb,
  resource_manager,
  rutilepb,
  tikvpb,
  v3electionpb,
  v3lockpb,
} from "#pb/wire.js";
export { CLIENT_SOURCE, DASHBOARD_SOURCE, KEEP_TTL_SOURCE, WITH_TTL_SOURCE } from "./request_source.js";
export * from "./services.js";
export { StrictReader } from "./strict_reader.js";
export * from "./u64.js";
export * from "./wire_reader.js";
export * from "./wire_writer.js";
