/** Placement rules and region labels as scheduling sees them. */
import type { Clock } from "../../../base/index.js";
import type { Region } from "../../../format/region/index.js";
import { bordersWithin, DEFAULT_RULE, labelValueIn, type Rule, rangeOf, segmentAt } from "../../placement/index.js";
import type { Placement } from "../../schedule/index.js";
import type { RaftCluster } from "../cluster.js";
import type { KeyspaceManager } from "../keyspace_manager.js";
import type { LabelManager } from "./label_manager.js";
import type { PlacementManager } from "./placement_manager.js";

/** One operator splits at up to so many borders of rules, and as many of labels. */
const BORDERS_MAX = 64;

/** Returns whether a rule only repeats `replication.*`, as that of a cluster without policies does. */
function isCommon({ constraints, groupId, id, role }: Rule): boolean {
  const isDefault = groupId === DEFAULT_RULE.groupId && id === DEFAULT_RULE.id;
  return isDefault && role === "voter" && constraints.length === 0;
}

export class PlacementView implements Placement {
  constructor(
    private readonly cluster: RaftCluster,
    private readonly rules: PlacementManager,
    private readonly labels: LabelManager,
    private readonly keyspaces: KeyspaceManager,
    private readonly clock: Clock,
  ) {}

  rulesOf({ startKey }: Region): readonly Rule[] | undefined {
    if (!this.cluster.config.enablePlacementRules) return undefined;
    const rules = rangeOf(this.rules.rules.ranges, startKey)?.applied ?? [];
    return rules.every(isCommon) ? undefined : rules;
  }

  bordersIn(meta: Region): readonly Uint8Array[] {
    const { enablePlacementRules } = this.cluster.config;
    const ranges = enablePlacementRules ? this.rules.rules.ranges : [];
    // A border at which no store can split stays, and must not hide those of the other kind.
    return [...bordersWithin(ranges, meta, BORDERS_MAX), ...bordersWithin(this.labels.segments, meta, BORDERS_MAX)];
  }

  spansKeyspaces(range: Pick<Region, "startKey" | "endKey">): boolean {
    return bordersWithin(this.keyspaces.borders, range, 1).length > 0;
  }

  label({ startKey }: Region, key: string): string | undefined {
    return labelValueIn(segmentAt(this.labels.segments, startKey), key, this.clock.nowMs());
  }
}
