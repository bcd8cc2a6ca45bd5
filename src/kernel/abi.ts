/** Re-exports the layouts and constants that host and kernels share. */
export * from "../../assembly/abi.js";
export * from "../../assembly/batch_commands_abi.js";
export * from "../../assembly/columns_abi.js";
export * from "../../assembly/mvcc_abi.js";
export * from "../../assembly/raft_abi.js";
export * from "../../assembly/txn_abi.js";
