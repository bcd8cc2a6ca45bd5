/** The leader's steps against a model of etcd that refuses what etcd refuses, while hosts come, die and leave. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Prng } from "../../../../src/base/index.js";
import { admit } from "../../../../src/pd/membership/rules/admission.js";
import {
  type EtcdMember,
  type HostFacts,
  peerUrlOf,
  present,
  type Roster,
  withState,
} from "../../../../src/pd/membership/rules/roster.js";
import {
  assignmentOf,
  type MembershipStep,
  nextStep,
  type Presence,
  rosterWithRoles,
  SETTLED_MS,
  type Topology,
  whyNotRemovable,
} from "../../../../src/pd/membership/rules/voters.js";
import { seedsFrom } from "../../../support/seeds.js";

interface Box {
  facts: HostFacts;
  isAlive: boolean;
  droppedMemberId: string;
}

class World {
  roster: Roster = { clusterId: "1", epoch: 1, hosts: [] };
  members: EtcdMember[] = [];
  readonly boxes: Box[] = [];
  leaderId = "h0";
  memberAgeMs = SETTLED_MS;
  private count = 0;

  constructor(private readonly hasStore: boolean) {
    const { peerAddress } = this.join().facts;
    this.members.push({ id: "m", name: "h0", peerUrl: peerUrlOf(peerAddress), isLearner: false });
    this.report();
  }

  get topology(): Topology {
    const heard = new Map<string, Presence>();
    for (const { droppedMemberId, facts, isAlive } of this.boxes)
      if (isAlive) heard.set(facts.id, { droppedMemberId, leadsEtcd: false, memberAgeMs: this.memberAgeMs });
    return { roster: this.roster, members: this.members, heard, leaderId: this.leaderId };
  }

  get voters(): EtcdMember[] {
    return this.members.filter(({ isLearner }) => !isLearner);
  }

  get staying(): Box[] {
    return this.boxes.filter(({ facts }) =>
      this.roster.hosts.some(({ id, state }) => id === facts.id && state === "up"),
    );
  }

  runs({ id }: EtcdMember): boolean {
    return this.boxes.some(({ facts, isAlive }) => isAlive && facts.memberId === id);
  }

  hasMajority(voters = this.voters): boolean {
    return 2 * voters.filter((it) => this.runs(it)).length > voters.length;
  }

  join(): Box {
    const id = `h${this.count++}`;
    const addresses = { address: `${id}:1`, peerAddress: `${id}:2`, storeAddress: "" };
    const facts = {
      id,
      name: id,
      ...addresses,
      hasStore: this.hasStore,
      keyMode: "",
      founds: false,
      memberId: "",
    };
    const box = { facts, isAlive: true, droppedMemberId: "" };
    this.boxes.push(box);
    return box;
  }

  /** Each live host takes its seat, and says so. */
  report(): void {
    for (const box of this.boxes.filter(({ isAlive }) => isAlive)) {
      for (let again = 0; again < 2; again++) {
        const admitted = admit(this.roster, box.facts);
        assert.ok(admitted.ok);
        this.roster = admitted.value;
        const given = assignmentOf({ ...box.facts, state: "up", seat: "none" }, this.topology)?.memberId ?? "";
        box.facts = { ...box.facts, memberId: given === box.droppedMemberId ? "" : given };
      }
    }
  }

  /** Returns the steps that it took. */
  settle(): MembershipStep["kind"][] {
    const steps: MembershipStep["kind"][] = [];
    for (this.report(); ; this.report()) {
      const step = nextStep(this.topology);
      if (step === undefined) return steps;
      assert.ok(steps.push(step.kind) < 50, `the steps do not end: ${steps}`);
      this.make(step);
      assert.ok(this.hasMajority(), `${steps} lose the majority`);
    }
  }

  private make(step: MembershipStep): void {
    const others = this.members.filter((it) => !("member" in step) || it.id !== step.member.id);
    if (step.kind === "add" || step.kind === "move") {
      const peerUrl = peerUrlOf(step.host.peerAddress);
      assert.not.ok(
        others.some((it) => it.peerUrl === peerUrl),
        "peer URLs already exist",
      );
      if (step.kind === "move") this.members = [...others, { ...step.member, peerUrl }];
      else {
        assert.not.ok(
          this.members.some(({ isLearner }) => isLearner),
          "too many learners",
        );
        assert.ok(
          this.voters.every((it) => this.runs(it)),
          "unhealthy cluster",
        );
        this.members.push({ id: `m${this.count++}`, name: "", peerUrl, isLearner: true });
      }
    } else if (step.kind === "promote") {
      assert.ok(this.runs(step.member), "the learner is not in sync");
      this.members = [...others, { ...step.member, isLearner: false }];
    } else if (step.kind === "remove") {
      const leader = this.boxes.find(({ facts }) => facts.id === this.leaderId);
      assert.is.not(leader?.facts.memberId, step.member.id, "the leader removes its own member");
      this.members = others;
    } else if (step.kind === "resign") this.leaderId = step.host.id;
    else if (step.kind === "retire") this.roster = withState(this.roster, [step.host.id], "removed");
  }
}

function dropMember(box: Box): void {
  box.droppedMemberId = box.facts.memberId;
  box.facts = { ...box.facts, memberId: "" };
}

function tradeAddresses(box: Box, other: Box): void {
  const { peerAddress } = box.facts;
  box.facts = { ...box.facts, peerAddress: other.facts.peerAddress };
  other.facts = { ...other.facts, peerAddress };
}

function seatsOf(world: World): string {
  return present(rosterWithRoles(world.topology))
    .map(({ seat }) => seat[0])
    .join("");
}

test("hosts with stores vote as one or three, and PDs in any odd number", () => {
  for (const [hasStore, expected] of [
    [true, ["vl", "vvv", "vvvn", "vvvnn"]],
    [false, ["vl", "vvv", "vvvl", "vvvvv"]],
  ] as const) {
    const world = new World(hasStore);
    const found = expected.map(() => {
      world.join();
      world.settle();
      return seatsOf(world);
    });
    assert.equal(found, expected);
  }
});

test("the second vote waits until etcd would let the third in, and for a third host that runs", () => {
  const world = new World(true);
  world.memberAgeMs = SETTLED_MS - 1;
  world.join();
  const third = world.join();
  assert.equal(world.settle(), ["add"]);
  world.memberAgeMs = SETTLED_MS;
  third.isAlive = false;
  assert.equal(world.settle(), []);
  third.isAlive = true;
  assert.equal(world.settle(), ["promote", "add", "promote"]);
});

test("a spare host gets the vote before a live one gives it up, and the leader resigns first", () => {
  const world = new World(true);
  for (let i = 0; i < 3; i++) world.join();
  world.settle();
  world.roster = withState(world.roster, ["h0"], "leaving");
  assert.equal(world.settle(), ["add", "promote", "resign", "remove", "retire"]);
});

test("a host that drops its member at a new address gets another", () => {
  const world = new World(true);
  const [second, third] = [world.join(), world.join()];
  world.settle();
  tradeAddresses(second, third);
  dropMember(third);
  assert.equal(world.settle(), ["remove", "move", "add", "promote"]);
  assert.is(seatsOf(world), "vvv");
});

test("whatever happens to hosts, no step costs the majority, and the votes end up right", () => {
  for (const seed of seedsFrom(1, 400)) {
    const prng = new Prng(BigInt(seed));
    const world = new World(prng.ratio(3, 4));
    let hasLostVoter = false;
    for (let event = 0; event < 30; event++) {
      const { staying } = world;
      const [box, other] = [0, 1].map(() => staying[prng.below(staying.length)]) as [Box, Box];
      const { id, memberId } = box.facts;
      const isVoter = world.voters.some((it) => it.id === memberId);
      const kind = prng.below(8);
      if (kind < 2) world.join();
      else if (kind === 2) box.isAlive = true;
      else if (kind === 3 && whyNotRemovable([id], world.topology) === undefined) {
        world.roster = withState(world.roster, [id], "leaving");
        hasLostVoter ||= isVoter;
      } else if (kind > 3 && id !== world.leaderId) {
        const before = structuredClone(box);
        if (kind === 4) box.isAlive = false;
        if ((kind === 5 || kind === 7) && box.isAlive) dropMember(box);
        if (!world.hasMajority()) Object.assign(box, before);
        if (kind >= 6 && box.isAlive && other.isAlive && other.facts.id !== world.leaderId) tradeAddresses(box, other);
        hasLostVoter ||= isVoter && kind > 4;
      }
      world.settle();
      assert.ok(hasLostVoter || world.voters.length % 2 === 1, `seed ${seed}: ${seatsOf(world)}`);
    }
    for (const box of world.staying) box.isAlive = true;
    world.settle();
    const hosts = present(world.roster);
    assert.equal(
      hosts.filter(({ state }) => state !== "up"),
      [],
      `seed ${seed}: all removals end`,
    );
    const most = hosts[0]?.hasStore ? Math.min(3, hosts.length) : hosts.length;
    assert.ok(world.voters.length >= most - 1 + (most % 2), `seed ${seed}: ${seatsOf(world)}`);
    assert.ok(
      world.members.every((it) => world.runs(it)),
      `seed ${seed}: each member has a host`,
    );
    const urls = hosts.map(({ peerAddress }) => peerUrlOf(peerAddress));
    assert.ok(
      world.members.every(({ peerUrl }) => urls.includes(peerUrl)),
      `seed ${seed}`,
    );
  }
});

test.run();
