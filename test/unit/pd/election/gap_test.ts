/** How long no PD serves after a fault, and which faults cause no election. Time is virtual. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { tsPhysical } from "../../../../src/format/codec/index.js";
import { Hosts } from "./hosts.js";

/** The fault meets each part of the rounds of renewals and polls. */
function atAnyMoment(title: string, work: (hosts: Hosts) => Promise<void>): void {
  test(title, async () => {
    for (const phaseMs of [0, 75, 150, 225, 300]) await Hosts.with(phaseMs, work);
  });
}

atAnyMoment("the host of both leaders freezes: a PD leads soon after etcd has elected", async (hosts) => {
  hosts.machines[0]?.pause(3_000_000);
  hosts.loseEtcdLeader(1700);
  await hosts.run(2000);
  assert.is(hosts.terms, 2);
  assert.equal([await hosts.run(3000), hosts.terms], [0, 2], "the first does not lead again");
});

atAnyMoment("a renewal that etcd commits after its election does not begin the lease anew", async (hosts) => {
  hosts.deafPd = 0;
  hosts.loseEtcdLeader(1700, true);
  await hosts.run(2100);
  assert.is(hosts.terms, 2);
});

atAnyMoment("a leader that hears nothing stops renewing, and ends its calls", async (hosts) => {
  let ended = 0;
  hosts.pds[0]?.leadership?.calls.add(() => ended++);
  hosts.deafPd = 0;
  await hosts.run(2100);
  assert.equal([hosts.terms, ended], [2, 1]);
});

atAnyMoment("the leader outlasts an election of etcd that is longer than its lease", async (hosts) => {
  hosts.loseEtcdLeader(2000);
  await hosts.run(1990);
  hosts.machines[0]?.pause(100_000);
  await hosts.run(160);
  assert.equal([hosts.leader, await hosts.run(2000), hosts.terms], [0, 0, 1]);
});

// The longer election ends when the holder has given up waiting for its renewal, and tries again.
for (const electionMs of [3000, 12_000]) {
  const title = `a leader that hears nothing does not renew through another member after ${electionMs} ms`;
  atAnyMoment(title, async (hosts) => {
    hosts.deafPd = 0;
    hosts.loseEtcdLeader(electionMs);
    await hosts.run(electionMs + 500);
    assert.is(hosts.terms, 2);
  });
}

atAnyMoment("a silent follower of etcd interrupts nothing", async (hosts) => {
  hosts.silentMember = 0;
  assert.equal([await hosts.run(3000), hosts.terms], [0, 1]);
});

atAnyMoment("a leader that stops hands over, although its member of etcd is gone", async (hosts) => {
  hosts.silentMember = 0;
  hosts.machines[0]?.afterUs(0, () => void hosts.pds[0]?.stop());
  await hosts.run(400);
  assert.is(hosts.terms, 2);
});

/** Takes timestamps from whichever PD leads. Returns the longest time without one, and their largest lead. */
async function takeTimestamps(hosts: Hosts, ms: number, seen: bigint[]) {
  let [gapMs, gapMaxMs, leadMaxMs] = [0, 0, 0];
  for (let left = ms; left > 0; left -= 10) {
    const at = hosts.leader ?? -1;
    const machine = hosts.machines[at];
    const count = seen.length;
    machine?.afterUs(0, () => {
      const ts = hosts.pds[at]?.term?.parts.tso.atOnce(1);
      if (ts === undefined) return;
      assert.ok(ts > (seen.at(-1) ?? 0n), "timestamps only grow");
      seen.push(ts);
      leadMaxMs = Math.max(leadMaxMs, Number(tsPhysical(ts)) - machine.nowMs());
    });
    await hosts.run(10);
    gapMs = seen.length > count ? 0 : gapMs + 10;
    gapMaxMs = Math.max(gapMaxMs, gapMs);
  }
  return { gapMaxMs, leadMaxMs };
}

for (const [what, allowedMs, end] of [
  ["crashes", 1600, (hosts) => hosts.machines[0]?.crash()],
  ["stops", 100, (hosts) => hosts.machines[0]?.afterUs(0, () => void hosts.pds[0]?.stop())],
  ["resigns", 100, (hosts) => hosts.machines[0]?.afterUs(0, () => void hosts.pds[0]?.resign("b"))],
] satisfies [string, number, (hosts: Hosts) => void][]) {
  test(`after a busy leader ${what}, timestamps resume within ${allowedMs} ms and do not lead the clock`, async () => {
    for (let busyMs = 100; busyMs < 1700; busyMs += 110) {
      await Hosts.with(0, async (hosts) => {
        const seen: bigint[] = [];
        await takeTimestamps(hosts, busyMs, seen);
        end(hosts);
        const { gapMaxMs, leadMaxMs } = await takeTimestamps(hosts, 2000, seen);
        assert.ok(gapMaxMs <= allowedMs, `busy for ${busyMs} ms: no timestamp for ${gapMaxMs} ms`);
        assert.is(leadMaxMs, 0, `busy for ${busyMs} ms: ${leadMaxMs} ms ahead`);
      });
    }
  });
}

for (const diskMs of [0, 10]) {
  test(`a leader that resigns during a save of ${diskMs} ms gives that window back, and no timestamp after it`, () =>
    Hosts.with(0, async (hosts) => {
      const seen: bigint[] = [];
      await takeTimestamps(hosts, 100, seen);
      // The window ends, so that the next request begins a save.
      await hosts.run(2000);
      hosts.diskMs = (isWrite) => (isWrite ? diskMs : 0);
      const tso = hosts.pds[0]?.leadership?.term?.parts.tso;
      const late: string[] = [];
      hosts.machines[0]?.afterUs(0, () => tso?.request(1, ({ kind }) => void late.push(kind)));
      hosts.machines[0]?.afterUs(500, () => void hosts.pds[0]?.resign("b"));
      const { gapMaxMs, leadMaxMs } = await takeTimestamps(hosts, 2000, seen);
      assert.ok(gapMaxMs <= 150, `no timestamp for ${gapMaxMs} ms`);
      assert.equal([hosts.leader, leadMaxMs, late], [1, 0, []]);
    }));
}

for (const [aheadMs, isAwaited] of [
  [3000, true],
  [3_600_000, false],
] as const) {
  test(`a new leader ${isAwaited ? "waits" : "does not wait"} for a window ${aheadMs} ms ahead`, () =>
    Hosts.with(0, async (hosts) => {
      const [machine, seen] = [hosts.machines[0], [] as bigint[]];
      const tso = hosts.pds[0]?.leadership?.term?.parts.tso;
      machine?.afterUs(0, () => tso?.skipPast(tso.nowMs + aheadMs));
      await takeTimestamps(hosts, 100, seen);
      machine?.crash();
      const { gapMaxMs, leadMaxMs } = await takeTimestamps(hosts, 6000, seen);
      assert.is(leadMaxMs === 0, isAwaited, `${leadMaxMs} ms ahead`);
      assert.ok(gapMaxMs <= 1600 + (isAwaited ? aheadMs : 0), `no timestamp for ${gapMaxMs} ms`);
    }));
}

atAnyMoment("PDs hardly read etcd while their watches report the renewals", async (hosts) => {
  const before = hosts.reads;
  assert.is(await hosts.run(20_000), 0);
  assert.ok(hosts.reads - before <= 15, `${hosts.reads - before} reads`);
});

atAnyMoment("the writes of a cluster whose prefix begins with this one's cause no reads", async (hosts) => {
  const before = hosts.reads;
  for (let i = 0; i < 50; i++) {
    hosts.put("/rutile/prod/fence");
    await hosts.run(20);
  }
  assert.ok(hosts.reads - before <= 3, `${hosts.reads - before} reads`);
});

for (const muteMs of [0, 200, 3000]) {
  atAnyMoment(`a PD takes over in time although all watches fell silent ${muteMs} ms earlier`, async (hosts) => {
    hosts.areWatchesMute = true;
    assert.is(await hosts.run(muteMs), 0);
    hosts.machines[0]?.crash();
    await hosts.run(1750);
    assert.is(hosts.terms, 2);
  });
}

test("a read that a report has overtaken does not delay a takeover", async () => {
  // The PDs read again 5 s after their start, and the holder is lost at each moment around that.
  for (let crashMs = 4000; crashMs < 5500; crashMs += 100) {
    await Hosts.with(0, async (hosts) => {
      hosts.readLagMs = 370;
      await hosts.run(crashMs);
      hosts.readLagMs = 0;
      hosts.machines[0]?.crash();
      await hosts.run(1750);
      assert.is(hosts.terms, 2, `${crashMs} ms`);
    });
  }
});

atAnyMoment("a PD that was deleted lists itself again at once", async (hosts) => {
  hosts.machines[0]?.afterUs(0, () => void hosts.pds[0]?.forget("c"));
  await hosts.run(400);
  assert.equal(
    hosts.pds.map((pd) => pd.all().length),
    [3, 3, 3],
  );
});

test("two slow links on the way through etcd, and pauses of 500 ms, cause no election", () =>
  Hosts.with(0, async (hosts) => {
    hosts.delayMs = 400;
    await hosts.run(3000);
    assert.is(await hosts.run(10_000), 0);
    for (let round = 0; round < 30; round++) {
      hosts.machines[round % 3]?.pause(500_000);
      await hosts.run(770);
    }
    assert.equal([hosts.leader, hosts.terms], [0, 1]);
  }));

test("a PD comes to lead although loading outlasts the lease", () =>
  Hosts.with(0, async (hosts) => {
    hosts.loadMs = 2500;
    hosts.machines[0]?.crash();
    await hosts.run(12_000);
    assert.is(await hosts.run(3000), 0);
  }));

test.run();
