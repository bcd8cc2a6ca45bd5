/**
 * Divides the script of the stores' thread into parts that are compiled when they are first used. The sources import
 * as usual, and each name below becomes a stand-in (lazy.mjs). A part gets the modules that only its names reach.
 *
 * A name that is missing here only costs time, and test/integration/package/light_test.ts notices that. List no
 * function of a hot path: each call of a stand-in passes a proxy.
 */
import { dirname, relative } from "node:path";
import { withDirectImports } from "./imported.mjs";

/** Functions and classes by part and module. */
const PARTS = {
  // Every start needs it, but the engine's thread can start first.
  node: {
    "node/embedded": ["startEmbedded"],
    "node/restore/before_start": ["awaitRestore", "restoreBeforeStart"],
  },
  // For a tool that visits the directory: gRPC, HTTP, the etcd API and the dashboard.
  ports: {
    "pd/dashboard/keys": ["ClientKeyReader"],
    "pd/dashboard/listener": ["pageListener"],
    "pd/dashboard/stores": ["StoreHttp"],
    "pd/server/election/forward": ["addressOfMember"],
    "pd/server/election/start": ["startElectedPd"],
    "pd/server/etcd/services": ["etcdServices"],
    "pd/server/front": ["openClientPort"],
    "pd/server/grpc/health": ["PdHealth"],
    "pd/server/http/api": ["httpApi"],
    "pd/server/http/probes": ["withProbes"],
    "rpc/access/local_users": ["localUsersGate"],
    "rpc/access/ranges": ["remedyForIdle"],
    "rpc/access/rules": ["AccessRules"],
    "store/server/grpc_server": ["listenTikvServer"],
    "store/status/http": ["listenStatus"],
  },
  backup: {
    "engine/external_storage/backup_location": ["backupIdOf", "backupLocation"],
    "engine/external_storage/key_file": ["readBackupKey"],
    "engine/external_storage/url": ["parseLocation", "withoutCredentials"],
    "node/continuous_backup/supervisor": ["ContinuousBackup"],
  },
};

/** An `import()` with this suffix makes esbuild split the code, and threads.mjs turns it into a `require`. */
export const AT_ONCE = ".atOnce";

const partOf = (module) => Object.keys(PARTS).find((part) => module in PARTS[part]);

/** Returns `text`, the compiled module at `path`, with stand-ins. `source` is the folder of all modules. */
export function withStandIns(source, path, text) {
  return withDirectImports(path, text, (declared) => {
    const module = relative(source, declared.path).replaceAll("\\", "/").slice(0, -".js".length);
    if (PARTS[partOf(module)]?.[module].includes(declared.name)) return `stand-ins:${module}`;
    return `./${relative(dirname(path), declared.path).replaceAll("\\", "/")}`;
  });
}

/** Returns the plugin for esbuild that supplies what `withStandIns` imports. */
export function standInsOf(source) {
  return {
    name: "parts",
    setup({ onLoad, onResolve }) {
      onResolve({ filter: /^(stand-ins|part):/ }, ({ path }) => {
        const [namespace, name] = path.split(":");
        return { path: name, namespace };
      });
      onLoad({ filter: /^/, namespace: "stand-ins" }, ({ path: module }) => {
        const part = partOf(module);
        const load = `() => import("part:${part}")${AT_ONCE}`;
        const lines = PARTS[part][module].map((name) => `export const ${name} = standIn(${load}, "${name}");`);
        return { contents: ['import { standIn } from "stand-in";', ...lines].join("\n") };
      });
      onLoad({ filter: /^/, namespace: "part" }, ({ path: part }) => {
        const lines = Object.entries(PARTS[part]).map(
          ([module, names]) => `export { ${names} } from "./${module}.js";`,
        );
        return { contents: lines.join("\n"), resolveDir: source };
      });
    },
  };
}
