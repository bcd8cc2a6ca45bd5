/** Configuration files and flags: what each wrong input is answered with, word for word. */
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { suite } from "uvu";
import * as assert from "uvu/assert";
import {
  checkPd,
  checkTikv,
  checkTls,
  configToJson,
  defaultsOf,
  type FlagValue,
  formatProblem,
  type Loaded,
  loadConfig,
  PD_FIELDS,
  parseToml,
  printConfig,
  readTomlFile,
  startDirs,
  TIKV_FIELDS,
  type Validated,
  validate,
} from "../../../../src/base/config/index.js";
import { describeGiven, MIB } from "../../../../src/base/index.js";
import { tmpDir } from "../../../support/tmp.js";

const test = suite("config");

type Store = Validated<typeof TIKV_FIELDS>;

function storeConfig(text: string, flags: readonly FlagValue[] = []): Store {
  const read = parseToml(text, "f.toml");
  assert.ok(read.ok);
  return validate(TIKV_FIELDS, { document: read.document, flags }, Object.keys(PD_FIELDS));
}

function linesOf(text: string): string[] {
  const read = parseToml(text, "f.toml");
  if (!read.ok) return read.problems.map(formatProblem);
  const checked = validate(TIKV_FIELDS, { document: read.document }, Object.keys(PD_FIELDS));
  return [...checked.problems, ...checkTikv(checked), ...checkTls(checked, true)].map(formatProblem);
}

/** Name, file, all the lines it must get. */
const BAD: readonly (readonly [string, string, readonly string[]])[] = [
  [
    "a mistyped key of TiKV",
    "[raftstore]\n\n# a comment\nraft-log-gc-treshold = 50\n",
    ["f.toml: unknown key raftstore.raft-log-gc-treshold; did you mean " + "raftstore.raft-log-gc-threshold?"],
  ],
  [
    "a mistyped section",
    '[sever]\naddr = "127.0.0.1:1"\n',
    ["f.toml: unknown key sever.addr; did you mean server.addr?"],
  ],
  ["an empty unknown section", "[storrage]\n", ["f.toml: unknown key storrage; did you mean storage?"]],
  [
    "a key like no other",
    "quux-frobnicate-all = true\n",
    ["f.toml: unknown key quux-frobnicate-all; expected a setting listed by --print-default-config"],
  ],
  ["a value where a section belongs", "server = 3\n", ["f.toml: server: given 3, expected a section [server]"]],
  [
    "a wrong unit",
    '[raftstore]\nraft-entry-max-size = "1GBB"\n',
    [
      'f.toml: raftstore.raft-entry-max-size: given "1GBB", expected a size with ' +
        'units B, KiB, MiB, GiB, such as "8MiB"',
    ],
  ],
  [
    "a negative size",
    "[storage]\nmax-key-size = -1\n",
    ['f.toml: storage.max-key-size: given -1, expected a size with units B, KiB, MiB, GiB, such as "8MiB"'],
  ],
  [
    "a size out of range",
    '[storage]\nmax-key-size = "1MiB"\n',
    ['f.toml: storage.max-key-size: given "1MiB", expected a size from 1B to 64KiB'],
  ],
  [
    "a duration without unit",
    "[pd]\nretry-interval = 300\n",
    ['f.toml: pd.retry-interval: given 300, expected a duration with units d, h, m, s, ms, such as "1m30s"'],
  ],
  [
    "a duration out of range",
    '[pd]\nretry-interval = "2h"\n',
    ['f.toml: pd.retry-interval: given "2h", expected a duration from 1ms to 1h'],
  ],
  [
    "a boolean in quotes",
    '[storage]\nenable-ttl = "true"\n',
    ['f.toml: storage.enable-ttl: given "true", expected true or false'],
  ],
  [
    "a float where a whole number belongs",
    "[log.file]\nmax-size = 3.0\n",
    ["f.toml: log.file.max-size: given 3, expected a whole number from 1 to 4096"],
  ],
  [
    "a number beyond 2^53",
    "[log.file]\nmax-size = 9007199254740993\n",
    ["f.toml: log.file.max-size: given 9007199254740993, expected a whole number from 1 to 4096"],
  ],
  [
    "an api version that does not exist",
    "storage.api-version = 3\n",
    ["f.toml: storage.api-version: given 3, expected 1 or 2"],
  ],
  [
    "an unknown name of a closed set",
    '[log]\nlevel = "loud"\n',
    ['f.toml: log.level: given "loud", expected one of "debug", "info", "warn", "error"'],
  ],
  [
    "addresses of all wrong shapes",
    '[server]\naddr = "127.0.0.1"\nstatus-addr = "h:70000"\nadvertise-addr = "http://h:1"\n',
    [
      'f.toml: server.addr: given "127.0.0.1", expected an address "HOST:PORT", such as "127.0.0.1:20160"',
      'f.toml: server.status-addr: given "h:70000", expected an address "HOST:PORT", such as "127.0.0.1:20160"',
      'f.toml: server.advertise-addr: given "http://h:1", expected an address ' +
        '"HOST:PORT", such as "127.0.0.1:20160"',
    ],
  ],
  [
    "endpoints that are empty or not addresses",
    "[pd]\nendpoints = []\n",
    ['f.toml: pd.endpoints: given [], expected a list of addresses, such as ["127.0.0.1:2379"]'],
  ],
  [
    "labels with spaces",
    '[server.labels]\nzone = "z 1"\n',
    [
      'f.toml: server.labels: given { zone = "z 1" }, expected labels of letters, ' +
        'digits, "-", "_", ".", such as { zone = "z1" }',
    ],
  ],
  [
    "a certificate alone",
    '[security]\ncert-path = "/etc/c.pem"\n',
    ["f.toml: security.cert-path: TLS also needs security.ca-path and security.key-path"],
  ],
  [
    "https without certificates",
    '[pd]\nendpoints = ["a:1", "https://b:1"]\n',
    [
      'f.toml: pd.endpoints: given "https://b:1", but this process has no certificates; set ' +
        "a secret or security.ca-path, security.cert-path, security.key-path, or write http://",
    ],
  ],
  [
    "names of certificates without certificates",
    '[security]\ncert-allowed-cn = ["client"]\n',
    [
      "f.toml: security.cert-allowed-cn: clients are identified by their certificates, " +
        "which need a secret or security.ca-path",
    ],
  ],
  [
    "a secret beside certificates",
    '[security]\nsecret-file = "s"\nca-path = "c"\n',
    ["f.toml: security.secret-file: security.ca-path is set too, by f.toml; use a secret or certificates"],
  ],
  [
    "a secret beside insecure",
    '[security]\nsecret-file = "s"\ninsecure = true\n',
    ["f.toml: security.insecure: security.secret-file is set too; remove one of them"],
  ],
  [
    "a soft limit above the hard one",
    '[storage.flow-control]\nsoft-pending-compaction-bytes-limit = "2TiB"\n',
    [
      "f.toml: storage.flow-control.soft-pending-compaction-bytes-limit: must not be greater than " +
        "hard-pending-compaction-bytes-limit in the same section",
    ],
  ],
  [
    "a receive limit below what stores send each other",
    '[limits]\nreceive-message-size = "1MiB"\n',
    [
      "f.toml: limits.receive-message-size: must not be smaller than " +
        "server.max-grpc-send-msg-len, or this store refuses messages of other stores",
    ],
  ],
  [
    "a key twice",
    '[server]\naddr = "h:1"\n\naddr = "h:2"\n',
    ["f.toml:4: not valid TOML at column 1: trying to redefine an already defined table or value"],
  ],
  [
    "a key twice by two spellings",
    'server.addr = "h:1"\n[server]\n"addr" = "h:2"\n',
    ["f.toml:2: not valid TOML at column 2: trying to redefine an already defined table or value"],
  ],
  [
    "a section twice",
    "[server]\n[log]\n[server]\n",
    ["f.toml:3: not valid TOML at column 2: trying to redefine an already defined table or value"],
  ],
  [
    "text that is not TOML",
    '[log]\nlevel = "info\n',
    ["f.toml:2: not valid TOML at column 14: control characters are not allowed in strings"],
  ],
  [
    "an address without quotes",
    "[server]\naddr = 127.0.0.1:20160 # here\n",
    ['f.toml:2: put the string in quotes: addr = "…"'],
  ],
  [
    "quotes from a word processor",
    "[server]\naddr = \u201ch:1\u201d\n",
    ["f.toml:2: a typographic quote or space at column 8; type a plain one"],
  ],
  [
    "an advertised address that nobody can reach",
    '[server]\naddr = "0.0.0.0:20160"\n',
    [
      'f.toml: server.addr: given "0.0.0.0:20160", which no client can connect to; ' +
        "set server.advertise-addr (--advertise-addr) to this host's name or IP",
    ],
  ],
  [
    "api version 2 without TTL",
    "[storage]\napi-version = 2\nenable-ttl = false\n",
    ["f.toml: storage.enable-ttl: given false, but storage.api-version 2 always has TTLs; remove the setting"],
  ],
  [
    "one address for two servers",
    '[server]\nstatus-addr = "127.0.0.1:20160"\n',
    ['f.toml: server.status-addr: given "127.0.0.1:20160", which is the same as server.addr'],
  ],
  [
    "several problems at once: all are told, in order",
    "unknown-a = 1\n[log]\nlevel = 7\n[storage]\nenable-ttl = 1\n",
    [
      "f.toml: unknown key unknown-a; expected a setting listed by --print-default-config",
      'f.toml: log.level: given 7, expected one of "debug", "info", "warn", "error"',
      "f.toml: storage.enable-ttl: given 1, expected true or false",
    ],
  ],
];

for (const [name, text, expected] of BAD) {
  test(name, () => {
    assert.equal(linesOf(text), expected);
  });
}

test("no problem quotes a secret, wherever it was typed", () => {
  const url = "s3://b/p?access-key=hidden&secret-access-key=hidden";
  for (const text of [
    `backup.continuous = ${url}`,
    `backup.continous = "${url}"`,
    `backup = "${url}"`,
    `server.addr = "s3://id:${"hidden/".repeat(15)}@bucket"`,
    `pd.endpoints = ["https://user:hidden@host:2379"]`,
    "etcd.password = hidden",
    'etcd.pasword = "hidden"',
    'security.access-rules = [{ token = "hidden", prefix = "", allow = "read" }]',
    '[[security]]\nsecret = "hidden"',
    'security.access-rules = [{ bearer = "hidden", prefix = "", allow = "read" }]',
  ]) {
    const lines = linesOf(text);
    assert.ok(lines.length > 0, text);
    assert.not.match(lines.join(), "hidden", text);
  }
  for (const text of [
    'etcd.endpoints = ["user:hidden@host:2379"]',
    'backup.key-path = "hidden\\n"',
    `backup.key-path = "${"hidden/".repeat(6)}0= "`,
  ]) {
    const read = parseToml(text, "f.toml");
    assert.ok(read.ok);
    const lines = validate(PD_FIELDS, { document: read.document }).problems.map(formatProblem);
    assert.equal([lines.length, lines.join().includes("hidden")], [1, false], text);
  }
  assert.not.match(describeGiven(`s3://id:${"hidden".repeat(9)}@bucket`), "hidden");
});

test("keys of TiKV and PD that are not used get one warning each and start", () => {
  const checked = storeConfig(
    '[raftstore]\nprevote = true\n[rocksdb.writecf]\nblock-size = "32KB"\n[schedule]\nhigh-space-ratio = 0.7\n',
  );
  assert.equal(checked.problems, []);
  assert.equal(checked.warnings.map(formatProblem), [
    "f.toml: raftstore.prevote is a setting of TiKV or PD that Rutile does not use",
    "f.toml: rocksdb.writecf.block-size is a setting of TiKV or PD that Rutile does not use",
    "f.toml: schedule.high-space-ratio is a setting of TiKV or PD that Rutile does not use",
  ]);
});

test("a flag wins over the file, the file over the default", () => {
  const text = '[server]\naddr = "127.0.0.1:1"\nstatus-addr = "127.0.0.1:2"\n';
  const flag = { flag: "--addr", key: "server.addr", value: "127.0.0.1:9" };
  const { values, problems, given, where } = storeConfig(text, [flag]);
  assert.equal(problems, []);
  assert.is(values["server.addr"], "127.0.0.1:9");
  assert.is(values["server.status-addr"], "127.0.0.1:2");
  assert.is(values["storage.max-key-size"], 8192);
  assert.equal([...given].sort(), ["server.addr", "server.status-addr"]);
  assert.is(where("server.addr"), "--addr");
  assert.is(where("server.status-addr"), "f.toml");
});

test("a wrong flag names the flag", () => {
  const flag = { flag: "--labels", key: "server.labels", value: "zone" };
  assert.equal(storeConfig("", [flag]).problems.map(formatProblem), [
    '--labels: server.labels: given "zone", expected labels of letters, digits, "-", ' +
      '"_", ".", such as { zone = "z1" }',
  ]);
});

test("values have the types of their kinds", () => {
  const { values, problems } = storeConfig(
    [
      "storage.enable-ttl = true",
      'storage.block-cache.capacity = "1.5GB"',
      "raftstore.raft-entry-max-size = 1048576",
      'pd.endpoints = ["http://127.0.0.1:2379", "pd-1:2379"]',
      'server.labels = { zone = "z1", "host" = "h1" }',
      'server.addr = "[::1]:0"',
      'log.level = "warning"',
    ].join("\n"),
  );
  assert.equal(problems, []);
  assert.is(values["storage.enable-ttl"], true);
  assert.is(values["storage.block-cache.capacity"], 1.5 * 2 ** 30);
  assert.is(values["raftstore.raft-entry-max-size"], 2 ** 20);
  assert.equal(values["pd.endpoints"], ["127.0.0.1:2379", "pd-1:2379"]);
  assert.equal(values["server.labels"], { zone: "z1", host: "h1" });
  assert.is(values["log.level"], "warn");
});

test("files: empty, with a byte order mark, unreadable, a directory, huge, not UTF-8", () => {
  const dir = tmpDir("config");
  const at = (name: string, content: string | Uint8Array): string => {
    writeFileSync(join(dir, name), content);
    return join(dir, name);
  };
  assert.ok(readTomlFile(at("empty", "")).ok);
  const lineOf = (file: string): string => {
    const read = readTomlFile(file);
    return read.ok ? "ok" : read.problems.map(formatProblem).join("\n").replaceAll(dir, "D");
  };
  assert.match(lineOf(join(dir, "missing")), /^D\/missing: cannot be read: ENOENT/);
  mkdirSync(join(dir, "folder"));
  assert.is(lineOf(join(dir, "folder")), "D/folder: is a directory, expected a TOML file");
  const huge = at("huge", Buffer.alloc(2 * MIB, 0x23));
  assert.is(lineOf(huge), "D/huge: is 2097152 bytes, but a configuration file is limited to 1048576");
  const latin1 = Buffer.from('# Größe\n[server]\naddr = "h:1"', "latin1");
  const notUtf8 = "is not UTF-8 text; save the file as UTF-8";
  assert.is(lineOf(at("latin1", latin1)), `D/latin1:1: ${notUtf8}`);
  const wide = Buffer.from("\ufeffstorage.enable-ttl = true\r\n", "utf16le");
  for (const bytes of [wide, Buffer.from(wide).swap16(), wide.subarray(2)]) {
    assert.is(lineOf(at("utf-16", bytes)), `D/utf-16:1: ${notUtf8}`);
  }
  for (const [name, bytes] of [
    ["lines that end in CR", "# a\rstorage.enable-ttl = true\r"],
    ["a byte order mark", "\ufeffstorage.enable-ttl = true\n"],
    ["a replacement character", "storage.enable-ttl = true # \ufffd"],
  ] as const) {
    const read = readTomlFile(at(name, bytes));
    assert.ok(read.ok, name);
    assert.is(JSON.stringify(read.document.values), '{"storage":{"enable-ttl":true}}');
  }
  assert.is(lineOf(at("later", Buffer.concat([Buffer.from("\n\n"), latin1]))), `D/later:3: ${notUtf8}`);
});

test("a deeply nested file is refused without a crash", () => {
  const read = parseToml(`a = ${"[".repeat(200_000)}`, "f.toml");
  assert.not(read.ok);
});

test("the printed defaults parse back to the defaults", () => {
  for (const fields of [TIKV_FIELDS, PD_FIELDS]) {
    const read = parseToml(printConfig(fields, defaultsOf(fields)), "printed");
    assert.ok(read.ok);
    const checked = validate(fields, { document: read.document });
    assert.equal(checked.problems, []);
    assert.equal(checked.warnings, []);
    assert.equal(checked.values, defaultsOf(fields));
    for (const [key, { doc }] of Object.entries(fields))
      assert.is(checked.given.has(key), !/recorded in the data directory|directory that had/.test(doc), key);
  }
  assert.match(printConfig(PD_FIELDS, defaultsOf(PD_FIELDS)), '\n# continuous = ""\n');
});

test("defaults have no problems", () => {
  assert.equal(checkTikv(validate(TIKV_FIELDS, {})), []);
  assert.equal(checkPd(validate(PD_FIELDS, {})), []);
});

test("start puts PD and the store below one directory; a flag wins over the file", () => {
  const load = (text: string): Loaded<"start"> => {
    const file = join(tmpDir("config"), "rutile.toml");
    writeFileSync(file, text);
    const loaded = loadConfig("start", file, []);
    assert.ok(loaded.ok);
    return loaded.config;
  };
  const named = load('data-dir = "/p"\n[storage]\ndata-dir = "/s"\n');
  assert.equal(startDirs(load(""), undefined), {
    base: "./rutile-data",
    pd: "rutile-data/pd",
    store: "rutile-data/store",
  });
  assert.equal(startDirs(named, undefined), { base: "/s", pd: "/p", store: "/s" });
  assert.equal(startDirs(named, "/d"), { base: "/d", pd: "/d/pd", store: "/d/store" });
});

test("one file serves all roles; each warns about what only the other one uses", () => {
  const file = join(tmpDir("config"), "rutile.toml");
  writeFileSync(file, 'name = "p"\n[server]\naddr = "127.0.0.1:1"\n[log]\nlevel = "warn"\n');
  const lines = (role: "start" | "store" | "pd"): string[] => {
    const loaded = loadConfig(role, file, []);
    assert.ok(loaded.ok);
    return loaded.config.warnings.map((warning) => formatProblem(warning).replace(file, "F"));
  };
  const unused = "is used by another command, not by this one";
  assert.equal(lines("start"), []);
  assert.equal(lines("store"), [`F: name ${unused}`]);
  assert.equal(lines("pd"), [`F: server.addr ${unused}`]);
});

test("/config is nested and keeps numbers, booleans and units as TiKV does", () => {
  const json = configToJson(TIKV_FIELDS, defaultsOf(TIKV_FIELDS)) as {
    storage: Record<string, unknown>;
    raftstore: Record<string, unknown>;
  };
  assert.is(json.storage["api-version"], 1);
  assert.is(json.storage["enable-ttl"], false);
  assert.is(json.raftstore["raft-entry-max-size"], "8MiB");
  assert.is(json.raftstore["pd-heartbeat-tick-interval"], "1m");
});

test("PD refuses addresses that clients cannot use", () => {
  const flags = [{ flag: "--client-urls", key: "client-urls", value: "http://0.0.0.0:2379" }];
  assert.equal(checkPd(validate(PD_FIELDS, { flags })).map(formatProblem), [
    '--client-urls: client-urls: given "http://0.0.0.0:2379", which no client can ' +
      "connect to; set advertise-client-urls (--advertise-client-urls) to this host's " +
      "name or IP",
  ]);
});

test.run();
