export { ACCESS_RIGHTS, type AccessRight, type AccessRule } from "./access.js";
export { UNKNOWN_KEY_PATH } from "./backup.js";
export { isLoopback, openAddresses, ownHosts } from "./listeners.js";
export { type LogLevel, type LogOptions, logOptions } from "./log.js";
export * from "./machine/index.js";
export { initialMembersOf, MEMBERSHIP_FIELDS, membershipProblem } from "./membership.js";
export {
  blockCacheBytes,
  bufferBytes,
  scanPageBytes,
  threadsInMemory,
  valuesAtOnce,
} from "./memory.js";
export { checkPd, PD_FIELDS, type PdConfig } from "./pd.js";
export { configToJson, defaultsOf, printConfig, printGiven } from "./print.js";
export { loadProgramKeys } from "./program_keys.js";
export { followDefaults } from "./raftstore.js";
export {
  DATA_DIR_DEFAULT,
  followMachine,
  type Loaded,
  loadConfig,
  ROLE_FIELDS,
  type Role,
  START_FIELDS,
  type StartConfig,
  startDirs,
} from "./roles.js";
export {
  type Field,
  type Fields,
  formatAddress,
  type Host,
  isHttps,
  isUnspecified,
  parseAddress,
  type TomlValue,
  withoutScheme,
} from "./schema.js";
export { checkTikv, keyModeName, TIKV_FIELDS, type TikvConfig } from "./tikv.js";
export { checksClients, checkTls, hasChosenSecurity, hasOwnSecret, type TlsPaths, tlsPaths } from "./tls.js";
export { formatProblem, parseToml, readTomlFile } from "./toml.js";
export type { Member, UnmetDemand } from "./unused/demands.js";
export { KNOWN_KEYS } from "./unused/known_keys.js";
export { type FlagValue, type Validated, validate } from "./validate.js";
export {
  DATA_DIR_VARIABLE,
  SECRET_FILE_VARIABLE,
  SECRET_VARIABLE,
  type Variables,
  variableOf,
  withoutKeyVariables,
} from "./variables.js";
