/**
 * Fills the summaries of regions (cdc/summary.ts) for the watches that wait for them. Watches of the same keys share
 * one survey. Surveys alternate block by block, each from a new snapshot, so a short one ends while long ones go on.
 */
import type { TextSpan } from "../../../base/index.js";
import { BlockSurvey, type FeedScan, type KeySummary } from "../../cdc/index.js";
import type { MvccSnapshot } from "../../mvcc/index.js";
import { closeScan, type Feed, type OpenScan, type WatchedRegion } from "./state.js";

export interface SurveysDeps {
  open(region: WatchedRegion, scanOf: (snapshot: MvccSnapshot) => FeedScan): OpenScan;
  step(region: WatchedRegion, reading: OpenScan, onComplete: () => void): void;
  fail(region: WatchedRegion, error: unknown): void;
  onSurveyed(feed: Feed): void;
}

interface Survey {
  readonly name: string;
  readonly region: WatchedRegion;
  readonly summary: KeySummary;
  readonly span: TextSpan;
  readonly isRaw: boolean;
  readonly feeds: Set<Feed>;
  /** The least checkpoint of its watches. */
  sinceTs: bigint;
  /** It does not return to the keys before this for blocks that are dropped, so it ends under any load. */
  from: string;
}

export class Surveys {
  /** The surveys of each summary by name. Both levels are in the order of their next blocks, and no queue is empty. */
  private readonly queues = new Map<KeySummary, Map<string, Survey>>();
  private readonly byFeed = new Map<Feed, Survey>();
  /** One for each summary, so that overlapping ranges do not read the same keys. */
  private readonly running = new Map<KeySummary, { survey: Survey; reading: OpenScan }>();

  constructor(
    private readonly concurrency: number,
    private readonly deps: SurveysDeps,
  ) {}

  get feedsCount(): number {
    return this.byFeed.size;
  }

  add(feed: Feed, summary: KeySummary): void {
    const { region, subscription } = feed;
    const { span } = subscription;
    const { checkpointTs, isRaw } = subscription.request;
    const name = JSON.stringify([span.start, span.end]);
    const queue = this.queues.get(summary) ?? new Map<string, Survey>();
    const beginning = { sinceTs: checkpointTs, from: span.start };
    const survey = queue.get(name) ?? {
      ...{ name, region, summary, span, isRaw, feeds: new Set() },
      ...beginning,
    };
    if (checkpointTs < survey.sinceTs) Object.assign(survey, beginning);
    survey.feeds.add(feed);
    this.queues.set(summary, queue.set(name, survey));
    this.byFeed.set(feed, survey);
  }

  /** Returns whether the watch was waiting here. A survey ends with its last watch. */
  remove(feed: Feed): boolean {
    const survey = this.byFeed.get(feed);
    if (survey === undefined) return false;
    this.byFeed.delete(feed);
    survey.feeds.delete(feed);
    if (survey.feeds.size === 0) this.endBlock(survey);
    return true;
  }

  /** Begins the turns that may begin, and lets each make one step. */
  pump(): void {
    for (const [summary, queue] of this.queues) {
      if (this.running.size >= this.concurrency) break;
      // A survey that begins no block has left the queue.
      for (const survey of queue.values()) {
        if (this.running.has(summary)) break;
        try {
          this.beginBlock(survey);
        } catch (error) {
          this.deps.fail(survey.region, error);
        }
      }
    }
    for (const { reading, survey } of this.running.values()) {
      this.deps.step(survey.region, reading, () => {
        this.endBlock(survey);
        this.gapOrFinish(survey);
      });
    }
  }

  private beginBlock(survey: Survey): void {
    const gap = this.gapOrFinish(survey);
    if (gap === undefined) return;
    const { isRaw, region, sinceTs, summary } = survey;
    const reading = this.deps.open(region, (snapshot) => {
      summary.beginDraft(gap);
      return new BlockSurvey(snapshot, { gap, isRaw, sinceTs }, (end, changes) => {
        summary.finishDraft(end, sinceTs, changes);
        // Otherwise a watch with an earlier checkpoint has sent the survey back to its start.
        if (survey.sinceTs === sinceTs) survey.from = end;
      });
    });
    this.running.set(summary, { survey, reading });
  }

  /** Returns what a survey reads next. If nothing is left, its watches go on. */
  private gapOrFinish({ feeds, from, sinceTs, span, summary }: Survey): TextSpan | undefined {
    const gap = summary.firstGap(span, sinceTs, from);
    if (gap !== undefined) return gap;
    for (const feed of feeds) {
      this.remove(feed);
      this.deps.onSurveyed(feed);
    }
    return undefined;
  }

  private endBlock(survey: Survey): void {
    const { feeds, name, summary } = survey;
    const queue = this.queues.get(summary) as Map<string, Survey>;
    queue.delete(name);
    if (feeds.size > 0) queue.set(name, survey);
    if (queue.size === 0) this.queues.delete(summary);
    const block = this.running.get(summary);
    if (block?.survey !== survey) return;
    if (this.queues.delete(summary)) this.queues.set(summary, queue);
    this.running.delete(summary);
    summary.dropDraft();
    closeScan(block.reading);
  }
}
