/**
 * Lets a process pay only for the message types that it uses. The code of all types has 2 MB, and merely parsing it
 * takes as long as the start of Node.
 *
 * Each type is built at its first use. Enums and the types in COMMON stay ordinary code, which the stores' thread
 * caches. The code of all others is kept as one compressed string for each package. It is not in files of its own,
 * because a rare message would then fail in a process that has no spare descriptor, or whose package was upgraded.
 */
import { brotliCompressSync, constants } from "node:zlib";
import { transformSync } from "esbuild";

const calls = (...names) => names.flatMap((name) => [`${name}Request`, `${name}Response`]);

/**
 * What a directory uses from its creation to its close, with single calls, scans and transactions. A type that is
 * missing here only costs time, and test/integration/package/light_test.ts notices if many are.
 */
const COMMON = {
  cdcpb: ["Event"],
  eraftpb: ["HardState"],
  etcdserverpb: ["WatchResponse"],
  kvrpcpb: [
    ...["BatchGetRequest", "BatchGetResponse", "Context", "ExecDetailsV2", "GetResponse", "KvPair"],
    ...["PrewriteResponse", "ScanLockRequest", "ScanLockResponse", "ScanResponse", "WriteConflict"],
  ],
  metapb: ["Cluster", "Peer", "Region", "RegionEpoch", "Store"],
  mvccpb: ["Event", "KeyValue"],
  pdpb: [
    ...calls("AllocID", "Bootstrap", "GetAllStores", "GetGCSafePoint", "GetMembers", "GetRegion", "GetStore"),
    ...calls("IsBootstrapped", "PutStore", "StoreHeartbeat"),
    ...["Error", "Member", "RegionHeartbeatRequest", "RequestHeader", "ResponseHeader", "StoreStats", "TimeInterval"],
  ],
  raft_serverpb: ["RaftApplyState", "RaftLocalState", "RaftTruncatedState", "RegionLocalState", "StoreIdent"],
  resource_manager: ["Consumption"],
  rutilepb: [
    ...calls("Agree", "Exchange"),
    ...["CapabilityState", "KeyspaceMark", "Marks", "RecallRequest", "StoreMemory", "WatchRequest"],
  ],
};

const TYPE = /^ {4}(\w+)\.(\w+) = \(function\(\) \{$(.*?)^ {4}\}\)\(\);$/gms;
const ENUM = /^\s*const valuesById/;
/** The constants at the top of the generated module, which the code of each type uses. */
const SHARED = /(?<=^const .*)\$\w+(?= = )/gm;

/** Higher qualities would double the time of the build. */
const BROTLI = { params: { [constants.BROTLI_PARAM_QUALITY]: 9 } };

const minified = (code) => transformSync(code, { minify: true, target: "node26", lineLimit: 1000 }).code;
/** Minified names differ from type to type, and would compress badly. */
const compact = (code) => transformSync(code, { minifyWhitespace: true, minifySyntax: true, target: "node26" }).code;

/**
 * `Function` compiles in the caller's context, so under Jest a message has the arrays of its test. node:vm is for a
 * program that has --disallow-code-generation-from-strings.
 */
function helpers(shared, packed) {
  return `
import { compileFunction as $compileOutside } from "node:vm";
import { brotliDecompressSync as $expand } from "node:zlib";

function $lazy(space, name, make) {
  const get = () => Object.defineProperty(space, name, { value: make(), writable: true })[name];
  Object.defineProperty(space, name, { get, enumerable: true, configurable: true });
}

function $compile(text) {
  const names = ${JSON.stringify(shared)};
  try {
    return Function(...names, text);
  } catch (error) {
    if (error.name !== "EvalError") throw error;
    return $compileOutside(text, names);
  }
}

function $packed(space, spaceName, names, compressed) {
  let texts;
  names.split(",").forEach((name, i) => $lazy(space, name, () => {
    texts ??= $expand(Buffer.from(compressed, "base64")).toString().split("\\0");
    return $compile('"use strict";' + texts[i] + "//# sourceURL=" + spaceName + "." + name)(${shared});
  }));
}
${packed.join("\n")}`;
}

/** Takes a module of protobufjs-cli, and returns it minified. */
export function withLazyTypes(code) {
  const shared = code.match(SHARED);
  if (code.search(TYPE) < 0 || shared === null) throw new Error("protobufjs-cli has changed the layout of its code");
  const rare = new Map();
  const rest = code.replace(TYPE, (_, space, name, body) => {
    if (ENUM.test(body) || COMMON[space]?.includes(name)) return `$lazy(${space}, "${name}", () => {${body}});`;
    rare.set(space, [...(rare.get(space) ?? []), { name, text: compact(body) }]);
    return "";
  });
  const packed = [...rare].map(([space, types]) => {
    const compressed = brotliCompressSync(types.map(({ text }) => text).join("\0"), BROTLI).toString("base64");
    return `$packed(${space}, "${space}", "${types.map(({ name }) => name)}", "${compressed}");`;
  });
  return minified(rest + helpers(shared, packed));
}
