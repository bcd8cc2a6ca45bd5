/** Fake clusters that grow from one store and shrink again, with the laws that no step may break. */
import * as assert from "uvu/assert";
import { PEER_ROLE } from "../../../src/format/region/index.js";
import { inJointState, voters } from "../../../src/pd/core/index.js";
import { type Rule, ruleFromJson } from "../../../src/pd/placement/index.js";
import { NO_PLACEMENT } from "../../../src/pd/schedule/index.js";
import { type FakeOptions, PdFakeCluster } from "./fake_cluster.js";

const LIMIT_MS = 3_600_000;
const SUFFIXES = ["", "l", "i", "d"];

/** Returns a rule for the stores of these zones. */
export function zoneRule(id: string, role: string, count: number, ...zones: string[]): Rule {
  const constraint = { key: "zone", op: "in", values: zones };
  const made = ruleFromJson({ group_id: "g", id, role, count, label_constraints: [constraint] });
  if (!made.ok) throw new Error(made.error);
  return made.value;
}

/** Its stores are numbered from 1 in the order in which they join; store 1 is in zone z1, and so on. */
export class GrowingCluster extends PdFakeCluster {
  constructor(
    options: FakeOptions,
    private readonly rules?: readonly Rule[],
  ) {
    const quick = { storeLimitAddPerMinute: 600, avoidTwoVoters: true };
    super({ ...options, config: { ...quick, ...options.config } });
    this.obeyRules();
  }

  /** Starts `count` stores with some regions, and from then on asserts that none goes from one voter to two. */
  async found(count: number, regions = 6): Promise<this> {
    await this.bootstrap({ zone: "z1" });
    await this.splitInto(regions, 10n);
    this.onChange = ({ meta }, before) => {
      if (!this.pd.config.avoidTwoVoters || voters(before).length > 1) return;
      const next = voters(meta).filter(({ role }) => role !== PEER_ROLE.demotingVoter);
      assert.is.not(next.length, 2, `region ${meta.id} goes from one voter to two`);
      assert.ok(next.length === 1 || inJointState(meta.peers), "two come in a joint step");
    };
    while (this.stores.size < count) await this.grow();
    return this;
  }

  grow(): Promise<number> {
    return this.join({ zone: `z${this.stores.size + 1}` });
  }

  override restartPd(): void {
    super.restartPd();
    this.obeyRules();
  }

  idOf(store: number): number {
    return [...this.stores.keys()][store - 1] as number;
  }

  /** The different sets of replicas that regions have: "1 2l" is a voter on store 1 and a learner on 2. */
  get shapes(): string {
    const ids = [...this.stores.keys()];
    const all = [...this.regions.values()].map(({ meta }) =>
      meta.peers.map(({ role, storeId }) => `${ids.indexOf(storeId) + 1}${SUFFIXES[role]}`),
    );
    return [...new Set(all.map((peers) => peers.sort().join(" ")))].sort().join(", ");
  }

  /** Waits until all regions have this shape, and asserts that PD then leaves their replicas alone. */
  async restsAt(shape: string): Promise<void> {
    await this.until(LIMIT_MS, `regions are ${shape}`, () => this.shapes === shape);
    await this.run(10_000);
    const before = this.orders.length;
    await this.run(120_000);
    assert.equal(
      this.orders.slice(before).filter(({ transferLeader }) => transferLeader === undefined),
      [],
    );
    assert.is(this.shapes, shape);
  }

  /** Returns the refusal of a removal without a replacement, or "". */
  async shrink(store: number, isCheck = false): Promise<string> {
    return (await this.pd.removeStore(this.idOf(store), { shrinks: true, isCheck }))?.message ?? "";
  }

  private obeyRules(): void {
    this.pd.obey({ ...NO_PLACEMENT, rulesOf: () => this.rules });
  }
}
