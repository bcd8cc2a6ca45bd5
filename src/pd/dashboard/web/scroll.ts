/**
 * Returns the reader to the same place after a reload, and after the back and forward buttons. The browser cannot: when
 * it tries, the view has no answer yet, and is too short.
 */

const STORAGE_KEY = "rutile-places";
/** Beyond it, the addresses that were left longest ago are forgotten. */
const PLACES_MAX = 100;
/** With these, the reader chooses a place. */
const INPUTS = ["keydown", "pointerdown", "wheel"] as const;

type Places = [address: string, y: number][];

/** Browsers may refuse storage, and then a reload begins at the top. */
function withStorage<T>(use: (storage: Storage) => T): T | undefined {
  try {
    return use(sessionStorage);
  } catch {
    return undefined;
  }
}

export class ScrollKeeper {
  private readonly places = new Map(withStorage((storage): Places => JSON.parse(storage.getItem(STORAGE_KEY) ?? "[]")));
  private address: string | undefined;
  /** The place to return to, while the view is still growing. */
  private wanted: number | undefined;

  start(): void {
    history.scrollRestoration = "manual";
    for (const name of INPUTS) addEventListener(name, () => this.settle(), { passive: true });
    addEventListener("pagehide", () => {
      this.notePlace();
      withStorage((storage) => storage.setItem(STORAGE_KEY, JSON.stringify([...this.places])));
    });
  }

  /** Call before a new address is drawn. Returns whether the reader returns to a known place. */
  open(): boolean {
    this.notePlace();
    this.address = location.hash;
    // A link makes an entry of the history that has no state yet.
    this.wanted = history.state === null ? undefined : this.places.get(this.address);
    return this.wanted !== undefined;
  }

  /** Call after each drawing. */
  keep(): void {
    // Not only once: a link to the present address also clears the state.
    if (history.state === null && location.hash === this.address) this.mark(this.address);
    if (this.wanted !== undefined) scrollTo(0, this.wanted);
  }

  /** Gives the present entry of the history an address, and marks it as seen. */
  mark(href: string): void {
    history.replaceState("seen", "", href);
    this.address = location.hash;
  }

  /** Leaves the place to the reader from now on. */
  settle(): void {
    this.wanted = undefined;
  }

  private notePlace(): void {
    const { address, places } = this;
    if (address === undefined) return;
    places.delete(address);
    places.set(address, this.wanted ?? scrollY);
    if (places.size > PLACES_MAX) places.delete(places.keys().next().value as string);
  }
}
