/** Forms whose fields are filters in the address. */
import { type Child, h } from "./dom.js";
import type { Page, Query } from "./page.js";

/** A field becomes a property of its form. Without this, one named "contains" would hide the form's method. */
const FIELD_PREFIX = "by-";

export interface Field {
  /** Its name in the address. */
  readonly name: string;
  readonly label: string;
  readonly placeholder?: string;
  /** Makes it a list to choose from. The first option stands for no choice. */
  readonly options?: readonly (readonly [value: string, text: string])[];
}

function control({ query }: Page, { name, options, placeholder }: Field): Child {
  const [named, value] = [{ name: FIELD_PREFIX + name }, query.get(name) ?? ""];
  if (options === undefined) {
    return h("input", {
      ...named,
      value,
      placeholder,
      autocomplete: "off",
      autocapitalize: "off",
      spellcheck: "false",
    });
  }
  const onchange = ({ currentTarget }: Event): void => (currentTarget as HTMLSelectElement).form?.requestSubmit();
  const items = options.map(([own, text]) => h("option", { value: own, selected: own === value }, text));
  return h("select", { ...named, onchange }, items);
}

/** Returns a form that shows the filters of the address, and opens the address that `hrefTo` makes of new ones. */
export function filterForm(
  page: Page,
  fields: readonly Field[],
  button: string,
  hrefTo: (filters: Query) => string,
): Child {
  const onsubmit = (event: SubmitEvent): void => {
    event.preventDefault();
    const data = new FormData(event.currentTarget as HTMLFormElement);
    location.hash = hrefTo(Object.fromEntries(fields.map(({ name }) => [name, String(data.get(FIELD_PREFIX + name))])));
  };
  return h(
    "form",
    { class: "controls", onsubmit, role: "search" },
    fields.map((field) => h("label", { "data-key": field.name }, field.label, control(page, field))),
    h("button", {}, button),
  );
}

/** Makes all fields show the address again. `update` keeps what was typed, but a new address has its own filters. */
export function resetFields(content: HTMLElement): void {
  for (const input of content.querySelectorAll("input")) input.value = input.defaultValue;
  for (const option of content.querySelectorAll("option")) option.selected = option.defaultSelected;
}
