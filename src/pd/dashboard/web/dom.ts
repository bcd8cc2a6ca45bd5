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
  "onpointerdown",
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

/** Only a node with the same identity can take over from another. */
function identityOf(node: Node): string {
  return node instanceof Element ? `${node.nodeName} ${node.getAttribute("data-key") ?? node.id}` : node.nodeName;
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
  const box = document.createElement("div");
  append(box, children);
  const nodes = [...box.childNodes];
  const lastPlaces = new Map(nodes.map((node, at) => [identityOf(node), at]));
  const olds = [...parent.childNodes];
  nodes.forEach((next, at) => {
    // What no later node can take over goes. So a row that comes or goes leaves the rows after it as they are.
    while (olds[0] !== undefined && (lastPlaces.get(identityOf(olds[0])) ?? -1) < at) olds.shift()?.remove();
    const [old] = olds;
    if (old === undefined || identityOf(old) !== identityOf(next)) {
      parent.insertBefore(next, old ?? null);
      return;
    }
    olds.shift();
    if (old instanceof Element && next instanceof Element) updateElement(old, next);
    else if (old.nodeValue !== next.nodeValue) old.nodeValue = next.nodeValue;
  });
  for (const old of olds) old.remove();
}

/**
 * Returns the handlers that tell where in an element a mouse points or a finger touches, as shares of its width and
 * height. A mouse that leaves takes its choice along; a finger leaves it there, or nobody could read the result.
 */
export function pointing(onPoint: (x: number, y: number) => void, onLeave: () => void): Props {
  const point = ({ clientX, clientY, currentTarget }: PointerEvent): void => {
    const { height, left, top, width } = (currentTarget as Element).getBoundingClientRect();
    const share = (value: number): number => Math.min(1, Math.max(0, value));
    onPoint(share((clientX - left) / width), share((clientY - top) / height));
  };
  const onpointerleave = ({ pointerType }: PointerEvent): void => {
    if (pointerType === "mouse") onLeave();
  };
  return { onpointerdown: point, onpointermove: point, onpointerleave };
}
