/**
 * Fills the summaries of regions (cdc/summary.ts) for the watches that wait for them. Watches of the same keys share
 * one survey. Surveys alternate block by block, each from a new snapshot, so a short one ends while long ones go on.
 */
import { BlockSurvey, type FeedScan, type KeySummary, type TextSpan } from "../../cdc/index.js";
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
  /** By name, in the order of their next blocks. */
  private readonly queue = new Map<string, Survey>();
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
    const { checkpointTs, isRaw, regionId } = subscription.request;
    const name = JSON.stringify([regionId, isRaw, span.start, span.end]);
    const beginning = { sinceTs: checkpointTs, from: span.start };
    const survey = this.queue.get(name) ?? {
      ...{ name, region, summary, span, isRaw, feeds: new Set() },
      ...beginning,
    };
    if (checkpointTs < survey.sinceTs) Object.assign(survey, beginning);
    survey.feeds.add(feed);
    this.queue.set(name, survey);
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
    for (const survey of this.queue.values()) {
      if (this.running.size >= this.concurrency) break;
      try {
        if (!this.running.has(survey.summary)) this.beginBlock(survey);
      } catch (error) {
        this.deps.fail(survey.region, error);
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
    this.queue.delete(name);
    if (feeds.size > 0) this.queue.set(name, survey);
    const block = this.running.get(summary);
    if (block?.survey !== survey) return;
    this.running.delete(summary);
    summary.dropDraft();
    closeScan(block.reading);
  }
}
