/**
 * Keeps the keyboard's place when a link goes: while the next page is asked for, or with its panel. The focus waits on
 * the content, and passes to an heir as soon as one is drawn. The heirs of a link are the ids in its `data-heirs`, and
 * then any link to the same address.
 */

export class FocusKeeper {
  /** Selectors, the best first. */
  private heirs: readonly string[] = [];
  private isByKeyboard = false;

  constructor(private readonly content: HTMLElement) {}

  /** Moves the focus to the beginning of the content. */
  reset(): void {
    this.heirs = [];
    this.content.focus({ preventScroll: true });
  }

  /** Runs `draw`, which may remove the element that has the focus. */
  during(draw: () => void): void {
    const focused = document.activeElement;
    const isByKeyboard = focused?.matches(":focus-visible") === true;
    draw();
    if (focused?.isConnected === false) {
      this.reset();
      const ids = focused.getAttribute("data-heirs")?.split(" ") ?? [];
      this.heirs = [
        ...ids.map((id) => `#${CSS.escape(id)}`),
        `a[href="${CSS.escape(focused.getAttribute("href") ?? "")}"]`,
      ];
      this.isByKeyboard = isByKeyboard;
    }
    if (document.activeElement !== this.content) this.heirs = [];
    const [heir] = this.heirs.flatMap((selector) => this.content.querySelector<HTMLElement>(selector) ?? []);
    if (heir === undefined) return;
    // Or it would take the focus again from a reader who skips to the content.
    this.heirs = [];
    // Who has tapped Next wants to see the top of the new page.
    heir.focus({ preventScroll: !this.isByKeyboard });
  }
}
