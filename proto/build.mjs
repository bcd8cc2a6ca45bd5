/**
 * Builds build/app/pb from proto/*.proto: `npm run build:proto`.
 *
 *   wire.js, tipb.js          static encoders and decoders (protobufjs-cli), one namespace a package
 *   services.js               every method of every service with its path and its two messages
 *   *.d.ts                    types for these, written by typings.mjs from reflection
 *
 * Nothing is done when neither the inputs nor the versions of the tools have changed; the stamp in
 * build/app/pb says so.
 */
import { readdirSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { buildIfChanged } from "../src/packaging/stamp.mjs";
import { withLazyTypes } from "./lazy_types.mjs";
import { messageTypings, serviceModule, serviceTypings } from "./typings.mjs";

const require = createRequire(import.meta.url);
const protobuf = require("protobufjs");
const pbjs = require("protobufjs-cli/pbjs");

const PROTO = dirname(fileURLToPath(import.meta.url));
const OUT = join(PROTO, "..", "build", "app", "pb");
/**
 * Namespaces of which Rutile needs a small part. Code is made only for the messages that other packages
 * contain, and for the services in SERVED.
 */
const CONTAINED = new Set(["backup"]);

const SERVED = new Set([".backup.Backup"]);

/** Returns the .proto files below `folder`, as paths relative to proto/, sorted. */
function protoFiles(folder) {
  const found = [];
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    const path = join(folder, entry.name);
    if (entry.isDirectory()) found.push(...protoFiles(path));
    else if (entry.name.endsWith(".proto")) found.push(relative(PROTO, path));
  }
  return found.sort();
}

function load(files) {
  const root = new protobuf.Root();
  root.resolvePath = (_origin, target) => join(PROTO, target);
  root.loadSync(files);
  root.resolveAll();
  return root;
}

/** Removes what is in CONTAINED but that nothing outside refers to. */
function removeUnreached(root) {
  const reached = new Set();
  const reach = (type) => {
    if (type === null || reached.has(type)) return;
    reached.add(type);
    for (const field of type.fieldsArray ?? []) reach(field.resolvedType);
    for (const inner of type.nestedArray ?? []) reach(inner);
    if (type.parent instanceof protobuf.Type) reach(type.parent);
  };
  for (const space of root.nestedArray) {
    for (const item of space.nestedArray) {
      if (CONTAINED.has(space.name) && !SERVED.has(item.fullName)) continue;
      reach(item);
      for (const method of item.methodsArray ?? []) {
        reach(method.resolvedRequestType);
        reach(method.resolvedResponseType);
      }
    }
  }
  for (const name of CONTAINED) {
    const space = root.lookup(name);
    for (const item of [...space.nestedArray]) if (!reached.has(item)) space.remove(item);
    if (space.nestedArray.length === 0) root.remove(space);
  }
}

/** Returns static code for everything in `root`. 64-bit fields are always Long. */
function staticCode(root, rootName) {
  const options = {
    target: "static-module",
    wrap: "es6",
    es6: true,
    root: rootName,
    "force-long": true,
    comments: false,
    verify: false,
    convert: false,
    delimited: false,
    typeurl: false,
    service: false,
    beautify: false,
    lint: "",
  };
  let output = "";
  pbjs.generate(root, options, (error, text) => {
    if (error) throw error;
    output = text;
  });
  return withLazyTypes(output);
}

function generate(files) {
  const started = process.hrtime.bigint();
  const tipbFiles = files.filter((file) => file.startsWith("tipb"));
  const wire = load(files.filter((file) => !tipbFiles.includes(file)));
  removeUnreached(wire);
  const tipb = load(tipbFiles);
  const texts = {
    "wire.js": staticCode(wire, "rutile_wire"),
    "wire.d.ts": messageTypings(wire),
    "tipb.js": staticCode(tipb, "rutile_tipb"),
    "tipb.d.ts": messageTypings(tipb),
    "services.js": serviceModule(wire, "./wire.js"),
    "services.d.ts": serviceTypings(wire, "./wire.js"),
    "tipb_services.js": serviceModule(tipb, "./tipb.js"),
    "tipb_services.d.ts": serviceTypings(tipb, "./tipb.js"),
  };
  for (const [name, text] of Object.entries(texts)) writeFileSync(join(OUT, name), text);
  const seconds = Number(process.hrtime.bigint() - started) / 1e9;
  console.log(`build/app/pb: ${files.length} .proto files in ${seconds.toFixed(1)} s`);
}

const files = protoFiles(PROTO);
const inputs = [
  ...["build.mjs", "lazy_types.mjs", "typings.mjs", ...files].map((name) => join(PROTO, name)),
  ...["protobufjs", "protobufjs-cli"].map((tool) => require.resolve(`${tool}/package.json`)),
];
const outputs = ["wire.js", "tipb.js", "services.js", "tipb_services.js"];
await buildIfChanged({ folder: OUT, inputs, outputs }, () => generate(files));
