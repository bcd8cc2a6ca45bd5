/** Who is admitted, what a sole PD makes of a caller, what a survivor can do, and the host's file. */
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { runsStore } from "../../../../src/cli/host/calls.js";
import { rutilepb } from "../../../../src/format/pb/index.js";
import { readConflict, readHostFile, writeHostFile } from "../../../../src/pd/membership/host_file.js";
import { admit, HOSTS_MAX } from "../../../../src/pd/membership/rules/admission.js";
import { assessLoss } from "../../../../src/pd/membership/rules/loss.js";
import { HostMachine } from "../../../../src/pd/membership/rules/machine.js";
import { withoutAssignment } from "../../../../src/pd/membership/rules/memory.js";
import type { HostSetup, Inputs } from "../../../../src/pd/membership/rules/phases.js";
import {
  type HostRecord,
  type HostReport,
  hasMachinePerHost,
  isBanned,
  NO_ROSTER,
  type Roster,
  rebootstrapped,
  withState,
} from "../../../../src/pd/membership/rules/roster.js";
import { judgeCaller } from "../../../../src/pd/membership/rules/sole.js";
import { reportFromPb, reportToPb, rosterFromPb } from "../../../../src/pd/membership/wire.js";
import { tmpDir } from "../../../support/tmp.js";
import { ROOT } from "../../../tidy/sources.js";

function host(n: number, more: Partial<HostRecord> = {}): HostRecord {
  const addresses = {
    address: `h${n}:2379`,
    peerAddress: `h${n}:2380`,
    storeAddress: `h${n}:20160`,
  };
  const own = {
    id: `id${n}`,
    name: `pd${n}`,
    hasStore: true,
    keyMode: "V1",
    founds: false,
    memberId: "",
  };
  return { ...own, ...addresses, state: "up", seat: "voter", ...more };
}

const THREE: Roster = { clusterId: "7", epoch: 1, hosts: [1, 2, 3].map((n) => host(n)) };

function report(of: HostRecord, roster = THREE, leader = ""): HostReport {
  return { host: of, roster, leader, droppedMemberId: "", leadsEtcd: false };
}

test("an empty disk waits for the removal of the host that had its address", () => {
  const empty = host(3, { id: "new" });
  const waiting = admit(THREE, empty);
  assert.ok(!waiting.ok && !waiting.error.isFinal);
  assert.match(waiting.error.text, "`rutile ctl host remove h3`");
  assert.not.ok(admit(withState(THREE, ["id3"], "lost"), empty).ok);
  assert.ok(admit(withState(THREE, ["id3"], "removed"), empty).ok);
});

test("a taken name and a full roster are refused for good", () => {
  const full = { ...THREE, hosts: Array.from({ length: HOSTS_MAX }, (_, n) => host(n)) };
  const answers = [admit(THREE, host(4, { name: "pd1" })), admit(full, host(HOSTS_MAX))];
  assert.equal(
    answers.map((it) => !it.ok && it.error.isFinal),
    [true, true],
  );
});

test("a report neither undoes a removal nor forgets the store", () => {
  const admitted = admit(withState(THREE, ["id2"], "leaving"), host(2, { storeAddress: "", keyMode: "" }));
  assert.equal(admitted.ok && admitted.value.hosts.at(-1), host(2, { state: "leaving" }));
});

test("a store that has lost its address is not taken for that of a host without a store", () => {
  const hosts = [host(1), host(2, { hasStore: false, storeAddress: "" })];
  assert.equal(
    ["h1:20160", "h2:20160", ""].map((address) => runsStore(hosts, [], { id: 1, address, regions: 0 })),
    [true, false, false],
  );
});

test("the roster remembers only the latest removals", () => {
  let roster: Roster = { ...THREE, hosts: Array.from({ length: 100 }, (_, n) => host(n)) };
  for (let n = 99; n > 0; n--) roster = withState(roster, [`id${n}`], "removed");
  assert.equal([roster.hosts.length, isBanned(roster, "id1"), isBanned(roster, "id99")], [33, true, false]);
});

test("a sole PD moves for a newcomer, and stops in the place of a host of several", () => {
  const sole = (n: number, clusterId: string) => report(host(n), { clusterId, epoch: 0, hosts: [] });
  const standby = host(4, { seat: "none" });
  const verdicts = [
    judgeCaller(sole(1, "8"), report(standby, NO_ROSTER), true),
    judgeCaller(sole(1, "8"), report(standby, NO_ROSTER), false),
    judgeCaller(sole(1, "8"), report(host(2)), true),
    judgeCaller(sole(9, "8"), report(host(2)), true),
    judgeCaller(sole(1, "7"), report(host(2)), true),
    judgeCaller(sole(1, "7"), report(standby, THREE, "h2:2379"), true),
    judgeCaller(sole(1, "7"), report(standby), true),
  ];
  assert.equal(
    verdicts.map(({ kind }) => kind),
    ["move", "ignore", "stop", "ignore", "stop", "stop", "move"],
  );
});

test("a survivor founds a new etcd only without a majority, and only from a copy", () => {
  const spare = host(4, { seat: "none" });
  const roster = { ...THREE, hosts: [...THREE.hosts, spare] };
  const assess = (...alive: HostRecord[]) => {
    const reports = alive.map((it) => report(it, roster));
    const loss = assessLoss(roster, reports[0] as HostReport, reports);
    return loss.ok ? `${loss.value.lost.map(({ id }) => id)} ${loss.value.isForced}` : loss.error;
  };
  assert.is(assess(host(1), host(2)), "id3,id4 false");
  assert.is(assess(host(1), spare), "id2,id3 true");
  assert.is(assess(host(1), host(2, { id: "empty disk" })), "id2,id3,id4 true");
  assert.match(assess(spare, host(1)), "run the command on h1:2379");
  assert.match(assess(spare), "rutile ctl pd recover");
  const learner = host(4, { seat: "learner" });
  assert.match(assess(learner, host(1)), "a learner's copy of PD's data; run the command on h1:2379");
  assert.is(assess(learner), "id1,id2,id3 true");
  const after = rebootstrapped(roster, "id1", [host(2), host(3, { hasStore: false })]);
  assert.equal(
    after.hosts.map(({ seat, state }) => `${state} ${seat}`),
    ["up voter", "up none", "lost none", "removed none"],
  );
  assert.is(after.epoch, 2);
});

test("a host's file of format 1 reads whole, and a damaged or newer one is named", () => {
  const dir = tmpDir("host");
  const [path, fixture] = [join(dir, "HOST"), join(ROOT, "test/fixtures/host_1/HOST")];
  copyFileSync(fixture, path);
  const file = readHostFile(dir);
  assert.ok(file?.seat?.isVoter && file.roster.hosts.length === 3);
  writeHostFile(dir, file);
  const text = readFileSync(fixture, "utf8");
  assert.equal(JSON.parse(readFileSync(path, "utf8")), JSON.parse(text));
  for (const [wrong, said] of [
    [text.slice(0, 100), /JSON/],
    ["[]", /not an object/],
    [text.replace('"format": 1', '"format": 2'), /format 2/],
    [text.replace('"up"', '"upp"'), /"upp"/],
    [text.replace(/"clusterId": "\d+"/, '"clusterId": "x"'), /not a number/],
  ] as const) {
    writeFileSync(path, wrong);
    assert.throws(
      () => readHostFile(dir),
      (error: Error) => error.message.includes(path) && said.test(error.message),
    );
  }
});

test("the file of a recovered host keeps its origin, its verdict and who was silent", () => {
  const [dir, folder] = [tmpDir("host"), join(ROOT, "test/fixtures/host_1/recovered")];
  const file = readHostFile(folder);
  const { hosts, origin, silentIds, verdict } = file?.roster ?? NO_ROSTER;
  assert.ok(origin?.founderId && verdict?.lines.length && silentIds?.length && hosts[0]?.etcdMinor);
  writeHostFile(dir, file);
  const [written, stored] = [dir, folder].map((at) => JSON.parse(readFileSync(join(at, "HOST"), "utf8")));
  assert.equal(written, stored);
  assert.match(readConflict(folder) ?? "", /has split at a recovery.*while .*CONFLICT exists/);
});

test("a roster as etcd holds it reads whole", () => {
  const folder = join(ROOT, "test/fixtures/host_1");
  const stored = rutilepb.Roster.decode(readFileSync(join(folder, "roster.bin")));
  assert.equal(rosterFromPb(stored), readHostFile(folder)?.roster);
});

test("a host without a vote bears with a slow leader for as long as its lease, within a bound", () => {
  const roster = { ...THREE, hosts: [...THREE.hosts, host(4, { seat: "none" })] };
  const setup = {
    id: "id4",
    name: "pd4",
    join: [],
    initialMembers: new Map(),
    peerAddress: () => "h4:2380",
  };
  const at = (monotonicMs: number) => ({ monotonicMs, address: "h4:2379", member: {} }) as Inputs;
  const keptMs = (stretchedMs: number): number => {
    const file = withoutAssignment({ id: "id4", peerPort: 0 }, roster);
    const machine = new HostMachine(setup as unknown as HostSetup, file);
    const sent = reportToPb({ ...report(host(1), roster, "h1:2379"), stretchedMs });
    const heard = reportFromPb(rutilepb.HostReport.decode(rutilepb.HostReport.encode(sent).finish()));
    const meeting = { report: heard, admission: { isAdmitted: true, seat: undefined } } as const;
    machine.onAnswer("h1:2379", { ok: true, value: meeting }, at(0));
    let ms = 0;
    while (machine.leaderAddress(at(ms)) === "h1:2379") ms += 1000;
    return ms;
  };
  assert.equal([0, 8000, 2 ** 32 - 1].map(keptMs), [3000, 11_000, 33_000]);
});

test("a joining host advises a recovery only if its cluster stays without a leader for longer than an election", () => {
  const setup = {
    id: "id4",
    join: ["h1:2379"],
    initialMembers: new Map(),
    peerAddress: () => "h4:2380",
    whyNotKeyMode: () => undefined,
  };
  const machine = new HostMachine(
    setup as unknown as HostSetup,
    withoutAssignment({ id: "id4", peerPort: 0 }, NO_ROSTER),
  );
  const advisesAt = (monotonicMs: number, leader: string): boolean => {
    const meeting = { report: report(host(1), THREE, leader), admission: { isAdmitted: false } } as const;
    const inputs = { monotonicMs, address: "h4:2379", member: {} } as Inputs;
    machine.onAnswer("h1:2379", { ok: true, value: meeting }, inputs);
    return machine.obstacle.includes("host recover");
  };
  const answers = [
    [0, ""],
    [10_000, ""],
    [11_000, "h1:2379"],
    [20_000, ""],
    [34_000, ""],
    [35_000, ""],
  ] as const;
  assert.equal(
    answers.map(([ms, leader]) => advisesAt(ms, leader)),
    [false, false, false, false, false, true],
  );
});

test("addresses tell hosts apart if each `rutile start` has a machine of its own", () => {
  const counts = (...hosts: Partial<HostRecord>[]): boolean =>
    hasMachinePerHost({ ...THREE, hosts: hosts.map((it) => ({ ...host(1), hasStore: true, ...it })) });
  const [first, beside] = [{ address: "h1:2379" }, { address: "h1:2479" }];
  assert.ok(counts(first));
  assert.ok(counts(first, { address: "h2:2379" }));
  assert.ok(counts(first, first), "a replacement at the same address");
  assert.ok(counts(first, { ...beside, state: "removed" }));
  assert.ok(counts(first, { ...beside, hasStore: false }));
  assert.not.ok(counts(first, beside), "a trial on one machine");
  assert.not.ok(counts({ hasStore: false }), "PD and stores run apart");
});

test.run();
