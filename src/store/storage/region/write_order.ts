/**
 * Lets writes reach the log of their region in the order in which they took their places, although a
 * long batch takes several turns to build and flow control delays some writes.
 *
 * Bounds: the writes that wait here hold the write quota, and wait no longer than flow control lets
 * the first of them.
 */

export interface WritePlace {
  /** Calls `propose` once all earlier places of the region are left, and then leaves this one. */
  whenFirst(propose: () => void): void;
  /** Gives the place up, for a write that was refused. Does nothing after `whenFirst`. */
  leave(): void;
}

interface Link {
  /** Undefined until the write is ready or has given up. */
  go: (() => void) | undefined;
  next: Link | undefined;
}

interface Line {
  first: Link;
  last: Link;
}

const NOTHING = (): void => {};

export class WriteOrder {
  /** By region id. Invariant: between calls, the first write of each line is not ready. */
  private readonly lines = new Map<number, Line>();

  enter(regionId: number): WritePlace {
    const link: Link = { go: undefined, next: undefined };
    const line = this.lines.get(regionId) ?? { first: link, last: link };
    if (line.last === link) this.lines.set(regionId, line);
    else line.last.next = link;
    line.last = link;
    const whenFirst = (go: () => void): void => {
      if (link.go !== undefined) return;
      link.go = go;
      if (line.first === link) this.advance(regionId, line);
    };
    return { whenFirst, leave: () => whenFirst(NOTHING) };
  }

  private advance(regionId: number, line: Line): void {
    for (let link: Link | undefined = line.first; link !== undefined; link = link.next) {
      line.first = link;
      if (link.go === undefined) return;
      link.go();
    }
    this.lines.delete(regionId);
  }
}
