/** What people type as the address of a cluster, and what connect() makes of it. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { connectOptions } from "../../../src/client/options/connect.js";

const LOCAL = ["127.0.0.1:2379"];

for (const [target, pdEndpoints] of [
  ["rutile://127.0.0.1:2379", LOCAL],
  ["  RUTILE://127.0.0.1:2379/ \n", LOCAL],
  ["127.0.0.1:2379", LOCAL],
  ["127.0.0.1", LOCAL],
  ["http://127.0.0.1:2379/", LOCAL],
  [["127.0.0.1:2379"], LOCAL],
  [{ pdEndpoints: LOCAL }, LOCAL],
  [{ pdEndpoints: ["a, b:2", "dns:c:3"] }, ["a:2379", "b:2", "dns:c:3"]],
  ['"rutile://127.0.0.1:2379"\r', LOCAL],
  [{}, LOCAL],
  [undefined, LOCAL],
  ["rutile://A:1, b:2,/", ["a:1", "b:2"]],
  [
    ["a:1,b:2", "rutile://c"],
    ["a:1", "b:2", "c:2379"],
  ],
  [new URL("rutile://a,b"), ["a:2379", "b:2379"]],
  ["rutile://[::1]:77", ["[::1]:77"]],
] as const) {
  test(`${JSON.stringify(target)} names ${pdEndpoints.join()}`, () => {
    assert.equal(connectOptions(target, {}).pdEndpoints, pdEndpoints);
  });
}

test("a target has a keyspace and options of their types; the second argument counts more", () => {
  const text = "rutile://h/my%20shop/?timeoutMs=500&batchCommands=false&cf=7&pendingMax=9";
  assert.equal(connectOptions(text, { pendingMax: 10, cf: undefined as unknown as string }), {
    pdEndpoints: ["h:2379"],
    keyspace: "my shop",
    timeoutMs: 500,
    batchCommands: false,
    cf: "7",
    pendingMax: 10,
  });
});

for (const [target, message] of [
  ["", /contains no address/],
  ["rutile://", /contains no address/],
  ["http://h:1,ftp://h:1", /begins with ftp:\/\//],
  ["rutile://me:hunter2@h:2379", /accepts no user or password/],
  ["h:0", /"h:0" is not a valid address/],
  ["h:65536", /is not a valid address/],
  ["h:2379:1", /is not a valid address/],
  ["h 2379", /"2379" is not a valid address/],
  ["h:2379/shop", /has a path or options; expected .*rutile:.*keyspace/],
  [["rutile://h/shop"], /has the keyspace "shop"; pass it as the keyspace option/],
  ["rutile://h/a/b", /expected \/KEYSPACE/],
  ["rutile://h/%zz", /invalid percent-encoding/],
  [42, /the target: given the number 42/],
  [["h", null], /an address of the target: given null/],
] as const) {
  test(`${JSON.stringify(target)} is refused`, () => {
    try {
      connectOptions(target as string, {});
      assert.unreachable();
    } catch (error) {
      assert.match((error as Error).message, message);
      assert.not.match((error as Error).message, /hunter2/);
    }
  });
}

test.run();
