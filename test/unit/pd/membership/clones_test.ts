/** Hosts that have moved, or were cloned. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { metapb } from "../../../../src/format/pb/index.js";
import { withoutOldAddress } from "../../../../src/pd/index.js";
import { isOnMovedHost } from "../../../../src/pd/membership/rules/clones.js";
import { relationOf } from "../../../../src/pd/membership/rules/lineage.js";
import type { HostRecord, HostReport, Roster } from "../../../../src/pd/membership/rules/roster.js";
import { storeChange } from "../../../../src/pd/storage/index.js";
import { scheduleStore } from "../../../support/pd/stores.js";

function rosterAt(...addresses: string[]): Roster {
  const hosts = addresses.map(
    (address, at) =>
      ({
        id: `${at}`,
        address,
        seat: "voter",
        state: "up",
        storeAddress: `${"abc"[at]}:20160`,
      }) as HostRecord,
  );
  return { clusterId: "7", epoch: 1, hosts };
}

test("a host at its recorded address follows voters that have all moved only if its --join names them", () => {
  const reportOf = (roster: Roster, at: number) => ({ host: roster.hosts[at], roster, leader: "" }) as HostReport;
  const later = (roster: Roster): Roster => ({
    ...roster,
    epoch: 2,
    origin: { founderId: "0", atMs: 1 },
  });
  const recorded = rosterAt("a:1", "b:1", "c:1");
  const home = reportOf(recorded, 1);
  const clone = reportOf(later(rosterAt("x:1", "y:1", "z:1")), 0);
  assert.is(relationOf(home, clone, ["a:1", "b:1", "c:1"]).kind, "elsewhere");
  assert.is(relationOf(clone, home, ["x:1", "y:1", "z:1"]).kind, "elsewhere");
  assert.is(relationOf(home, clone, ["z:1"]).kind, "ahead");
  const moved = { ...home, host: { ...home.host, address: "y:1" } };
  assert.is(relationOf(moved, clone, []).kind, "ahead");
  assert.is(relationOf(home, reportOf(later(rosterAt("x:1", "b:1", "c:1")), 0), []).kind, "ahead");
});

test("the stores of a host that has moved lose their addresses, and no others", () => {
  const [before, now] = [rosterAt("a:1", "b:1", "c:1"), rosterAt("x:1", "b:2", "c:1")];
  const carried = (address: string): string => {
    const { key, value } = storeChange(7n, { ...scheduleStore(1).meta, address });
    const hasMoved = (it: string): boolean => isOnMovedHost(it, before, now);
    const kept = withoutOldAddress(`/data${key}`, value as Uint8Array, 7n, hasMoved);
    return metapb.Store.decode(kept).address;
  };
  const addresses = ["a:20160", "a:20161", "b:20160", "b:20161", "c:20160", "d:20160"];
  assert.equal(addresses.map(carried), ["", "", "", "b:20161", "c:20160", "d:20160"]);
  const other = Uint8Array.of(255);
  assert.is(
    withoutOldAddress("/data/pd/7/timestamp", other, 7n, () => true),
    other,
  );
});

test.run();
