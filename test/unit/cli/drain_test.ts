/** Which Regions `ctl drain` takes to survive without a store. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { survives } from "../../../src/cli/ctl/drain.js";
import { PEER_ROLE, type PeerRole } from "../../../src/format/region/index.js";

const { demotingVoter, incomingVoter, learner } = PEER_ROLE;
/** As PD's JSON has it, which leaves out the role of a voter. */
const on = (store: number, role?: PeerRole) => ({
  id: store + 100,
  store_id: store,
  ...(role && { role }),
});

test("learners and voters that lag do not count", () => {
  const peers = [on(1), on(2), on(3), on(4, learner)];
  assert.ok(survives({ id: 1, peers }, new Set([1])));
  assert.not.ok(survives({ id: 1, peers, pending_peers: [on(2)] }, new Set([1])));
  assert.not.ok(survives({ id: 1, peers, down_peers: [{ peer: on(3) }] }, new Set([1])));
});

test("in a joint state, the old voters and the new ones each need their majority", () => {
  const growing = [on(1), on(2, incomingVoter), on(3, incomingVoter)];
  assert.not.ok(survives({ id: 1, peers: growing }, new Set([1])));
  assert.ok(survives({ id: 1, peers: growing }, new Set([2])));
  const shrinking = [on(1), on(2), on(3, demotingVoter)];
  assert.not.ok(survives({ id: 1, peers: shrinking }, new Set([1])));
});

test.run();
