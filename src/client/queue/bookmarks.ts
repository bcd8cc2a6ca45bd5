/** By its id, the key of the last job of a page. With it the next page needs no search, also if that job has gone. */

/** Beyond it, the oldest is forgotten. */
const BOOKMARKS_MAX = 256;

export class Bookmarks {
  readonly #keys = new Map<string, Uint8Array>();

  get(id: string): Uint8Array | undefined {
    return this.#keys.get(id);
  }

  set(id: string, key: Uint8Array): void {
    this.#keys.delete(id);
    this.#keys.set(id, key);
    if (this.#keys.size > BOOKMARKS_MAX)
      this.#keys.delete(this.#keys.keys().next().value as string);
  }
}
