/** Re-exports the layouts and constants that host and kernels share. */
export * from "../../../assembly/base/abi.js";
export * from "../../../assembly/rpc/batch_commands_abi.js";
export * from "../../../assembly/store/columns_abi.js";
export * from "../../../assembly/store/mvcc_abi.js";
export * from "../../../assembly/store/raft_abi.js";
export * from "../../../assembly/store/txn_abi.js";
export * from "../../../assembly/tools/export_block_abi.js";
