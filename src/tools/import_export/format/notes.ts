/** What a decoder tells the user about a file that it reads all the same: each thing once. */

/** A file can have another member in each line; its notes must not fill memory or the terminal. */
const TOPICS_MAX = 100;

export class Notes {
  private readonly topics = new Set<string>();
  private isFull = false;

  constructor(readonly say: (text: string) => void = () => {}) {}

  /** Returns whether a topic comes up for the first time, and is still to be told. */
  isNew(topic: string): boolean {
    if (this.isFull || this.topics.has(topic)) return false;
    this.isFull = this.topics.size === TOPICS_MAX;
    if (this.isFull) this.say(`more than ${TOPICS_MAX} items are ignored; the rest are not listed`);
    else this.topics.add(topic);
    return !this.isFull;
  }

  once(topic: string, text: string): void {
    if (this.isNew(topic)) this.say(text);
  }
}
