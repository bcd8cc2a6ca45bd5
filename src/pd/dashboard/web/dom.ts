/**
 * Builds elements and brings a part of the document up to date. Text only ever becomes text: there is no
 * HTML from strings in the dashboard, and its Content-Security-Policy refuses it.
 */

export type Child = Node | string | number | undefined | false | readonly Child[];

type Handler = (event: never) => void;
/** Attributes; `on…` are handlers, true is an attribute without a value, false and undefined none. */
export type Props = Readonly<Record<string, string | number | boolean | Handler | undefined>>;

const SVG = "http://www.w3.org/2000/svg";
/** The handlers that elements have; `update` moves them from new elements to old ones. */
const HANDLERS = [
  "onblur",
  "onchange",
  "onclick",
  "oninput",
  "onkeydown",
  "onpointerleave",
  "onpointermove",
  "onsubmit",
] as const;

type Handled = Record<(typeof HANDLERS)[number], unknown>;

function fill<E extends Element>(element: E, props: Props, children: readonly Child[]): E {
  for (const [name, value] of Object.entries(props)) {
    if (typeof value === "function") (element as unknown as Handled)[name as keyof Handled] = value;
    else if (value === true) element.setAttribute(name, "");
    else if (value !== undefined && value !== false) element.setAttribute(name, String(value));
  }
  append(element, children);
  return element;
}

function append(parent: Element, children: readonly Child[]): void {
  for (const child of children) {
    if (child instanceof Node) parent.append(child);
    else if (Array.isArray(child)) append(parent, child);
    else if (child !== undefined && child !== false) parent.append(String(child));
  }
}

/** Returns an element of HTML. */
export function h<K extends keyof HTMLElementTagNameMap>(
  tag: K,
  props: Props = {},
  ...children: readonly Child[]
): HTMLElementTagNameMap[K] {
  return fill(document.createElement(tag), props, children);
}

/** Returns an element of SVG. */
export function s(tag: string, props: Props = {}, ...children: readonly Child[]): Element {
  return fill(document.createElementNS(SVG, tag), props, children);
}

function isSame(old: Node, next: Node): boolean {
  if (old.nodeName !== next.nodeName) return false;
  if (!(old instanceof Element && next instanceof Element)) return true;
  return old.getAttribute("data-key") === next.getAttribute("data-key");
}

/** What the user opened, and the size that was given to a drawing: they stay. */
function isOwnState(element: Element, name: string): boolean {
  if (element instanceof HTMLCanvasElement) return name === "width" || name === "height";
  return name === "open";
}

function updateElement(old: Element, next: Element): void {
  for (const { name } of [...old.attributes])
    if (!next.hasAttribute(name) && !isOwnState(old, name)) old.removeAttribute(name);
  for (const { name, value } of next.attributes)
    if (old.getAttribute(name) !== value && !isOwnState(old, name)) old.setAttribute(name, value);
  const [from, to] = [next as unknown as Handled, old as unknown as Handled];
  for (const name of HANDLERS) to[name] = from[name];
  const options = old instanceof HTMLSelectElement ? old.options.length : 0;
  update(old, [...next.childNodes]);
  // An option that comes later must not choose itself.
  if (old instanceof HTMLSelectElement && old.options.length !== options)
    for (const option of old.options) option.selected = option.defaultSelected;
}

/**
 * Makes `children` the content of `parent`, and keeps the elements that are there already: with them stay
 * focus, selection, scroll positions and what was typed.
 */
export function update(parent: Element, children: readonly Child[]): void {
  const holder = document.createDocumentFragment();
  const box = document.createElement("div");
  append(box, children);
  holder.append(...box.childNodes);
  let old = parent.firstChild;
  for (const next of [...holder.childNodes]) {
    if (old === null || !isSame(old, next)) {
      if (old === null) parent.append(next);
      else old.replaceWith(next);
      old = next.nextSibling;
      continue;
    }
    if (old instanceof Element && next instanceof Element) updateElement(old, next);
    else if (old.nodeValue !== next.nodeValue) old.nodeValue = next.nodeValue;
    old = old.nextSibling;
  }
  while (old !== null) {
    const after = old.nextSibling;
    old.remove();
    old = after;
  }
}
