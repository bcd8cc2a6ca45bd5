/** Bugs of applying and of snapshots. */
import type { Bug } from "./bug.js";

export const APPLY_BUGS: readonly Bug[] = [
  {
    name: "apply_index_before_data",
    what: "the applied index is written in another batch than its data, before it",
    file: "src/store/raftstore/apply/context.ts",
    edits: [
      {
        find: "for (const delegate of this.touched) {",
        replace: "const states = new this.batch.constructor(); for (const delegate of this.touched) {",
      },
      { find: "writeApplyState(this.batch);", replace: "writeApplyState(states);" },
      {
        find: "this.touched.clear();",
        replace:
          "this.touched.clear(); const data = this.batch.bytes().slice();" +
          "if (this.round.isJoining) this.batch.addAll(states.bytes()); else { this.batch.clear();" +
          "this.batch.addAll(states.bytes()); this.writer.submit(newCompletion()); this.batch.addAll(data); }",
      },
    ],
  },
  {
    name: "joined_write_not_synced",
    what: "the batch that holds the effects of new entries is not synced",
    file: "src/store/raftstore/log/round_batch.ts",
    edits: [{ find: "this.sync ||= sync;", replace: "this.sync = sync && !this.isJoining;" }],
  },
  {
    name: "unapplied_entry_omitted",
    what: "a sole replica omits the record of an entry, but leaves the entry in its log",
    file: "src/store/raftstore/apply/writer.ts",
    edits: [{ find: "applyState.truncatedIndex", replace: "applyState.truncatedIndex + 1" }],
  },
  {
    name: "effects_apart_from_round",
    what: "the effects that take the place of a sole replica's entries follow the synced batch",
    file: "src/store/raftstore/log/round_batch.ts",
    edits: [
      {
        find: 'if (of === "log")',
        replace:
          'if (this.isJoining && of !== "log" && this.endedBytes === 0) {' +
          "(this.late ??= []).push([this.records.bytes().slice(), sync, onWritten]); return this.records.clear(); }" +
          'if (of === "log")',
      },
      {
        find: "records.index());",
        replace: "records.index()); for (const late of this.late?.splice(0) ?? []) this.port.write(...late);",
      },
    ],
  },
  {
    name: "applied_ahead_of_quorum",
    what: "a leader that has followers applies its entries before they are committed",
    file: "src/store/raftstore/fsm/apply_ahead.ts",
    quiet: ["src/store/raftstore/log/ready.ts"],
    edits: [{ find: "region.peers.length === 1", replace: "true" }],
  },
  {
    name: "stale_epoch_applied",
    what: "a write is applied although its epoch is stale: the key may belong to another region",
    file: "src/store/raftstore/apply/delegate.ts",
    edits: [{ find: "if (command.header.version !== this.version) {", replace: "if (false) {" }],
  },
  {
    name: "stale_admin_applied",
    what: "admin commands are applied whatever their epoch",
    file: "src/store/raftstore/apply/exec_admin.ts",
    edits: [{ find: "if (stale !== undefined)", replace: "if (false)" }],
  },
  {
    name: "lost_proposal_acknowledged",
    what: "a proposal whose place in the log went to another entry is answered with success",
    file: "src/store/raftstore/apply/delegate.ts",
    edits: [
      {
        find: "ctx.answer(proposal.done, STALE_COMMAND);",
        replace: "ctx.answer(proposal.done, NOTHING_CHANGED);",
      },
    ],
  },
  {
    name: "answer_before_applied",
    what: "a write is acknowledged when its entry is taken, before its data is there",
    file: "src/store/raftstore/apply/writer.ts",
    edits: [
      {
        find: "this.underWay.push(completion);",
        replace:
          "for (const { done, result } of completion.answers.splice(0)) done(result); this.underWay.push(completion);",
      },
    ],
  },
  {
    name: "snapshot_keeps_old_data",
    what: "what a region held before is not deleted when a snapshot is applied",
    file: "src/store/raftstore/snapshot/apply.ts",
    edits: [
      {
        find: "deleteSpans(deps, spansOf(task), 0, () => {",
        replace: "deleteSpans(deps, [], 0, () => {",
      },
    ],
  },
];
