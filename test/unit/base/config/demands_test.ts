/** Which values of unused keys ask for secrecy, durability or membership, and of whom. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { loadConfig, loadProgramKeys, type Role, type Variables } from "../../../../src/base/config/index.js";
import { DEMANDING_KEYS } from "../../../../src/base/config/unused/demands.js";
import { variableOf } from "../../../../src/base/config/variables.js";
import { tmpDir } from "../../../support/tmp.js";

const file = join(tmpDir("demands"), "f.toml");
const [ALL, PD, STORE] = ["start pd store", "start pd", "start store"];

/** A key, a value that asks for something, one that does not, and the commands that it concerns. */
const ROWS = [
  ["security.encryption.data-encryption-method", '"aes256-ctr"', '"plaintext"', ALL],
  ["security.encryption.master-key.type", '"file"', '"plaintext"', ALL],
  ["security.cipher-file", '"/key"', '""', ALL],
  ["security.cert-allowed-san", '["a"]', "[]", ALL],
  ["rocksdb.wal-dir", '"/wal"', '""', STORE],
  ["raftdb.wal-dir", '"/wal"', '""', STORE],
  ["raftstore.raftdb-path", '"/raft"', '""', STORE],
  ["raft-engine.dir", '"/raft"', '""', STORE],
  ["rocksdb.wal-recovery-mode", '"absolute-consistency"', '"point-in-time"', STORE],
  ["raftdb.wal-recovery-mode", "1", "2", STORE],
  ["raft-engine.recovery-mode", '"absolute-consistency"', '"tolerate-tail-corruption"', STORE],
  ["rocksdb.create-if-missing", "false", "true", STORE],
  ["raftdb.create-if-missing", "false", "true", STORE],
  ["replication-mode.replication-mode", '"dr-auto-sync"', '"majority"', PD],
  ["replication.strictly-match-label", "true", "false", PD],
  ["initial-cluster-state", '"existing"', '"new"', PD],
] as const;

/** Returns where the unmet demands were made. */
function unmet(role: Role, text: string, variables: Variables = {}): string {
  writeFileSync(file, text);
  const loaded = loadConfig(role, file, [], variables);
  assert.ok(loaded.ok, text);
  return loaded.config.unmet.map(({ where }) => where).join();
}

test("each key, from a file and from a variable, which wins", () => {
  assert.equal(new Set([...ROWS.map(([key]) => key), "security.ca-path"]), new Set(DEMANDING_KEYS));
  for (const [key, asking, idle, roles] of ROWS) {
    for (const role of ["start", "pd", "store"] as const) {
      const name = variableOf(key);
      const found = [
        unmet(role, `${key} = ${asking}`),
        unmet(role, `${key} = ${idle}`, { [name]: asking.replace(/^"|"$/g, "") }),
        unmet(role, `${key} = ${idle}`),
        unmet(role, `${key} = ${asking}`, { [name]: idle }),
      ];
      const places = roles.includes(role) ? [file, name] : ["", ""];
      assert.equal(found, [...places, "", ""], `${key} for ${role}`);
    }
  }
});

test("Rutile's own keys meet some demands", () => {
  for (const way of ['join = "http://a:1"', 'etcd.endpoints = ["e:1"]'])
    assert.is(unmet("pd", `initial-cluster-state = "existing"\n${way}`), "", way);
  const tls = '[security]\nca-path = "a"\ncert-path = "c"\nkey-path = "k"\n';
  assert.equal([unmet("pd", tls), unmet("start", tls)], [file, ""]);
  assert.is(unmet("pd", `${tls}cacert-path = "a"`), "");
});

test("a program gets the advice too", () => {
  const loaded = loadProgramKeys({ "security.encryption.data-encryption-method": "aes256-ctr" });
  assert.match(loaded.ok ? "" : loaded.error, /^unknown keys: .*an encrypted volume/);
});

test.run();
