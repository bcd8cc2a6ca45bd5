/** Tells which stores one `rutile start` runs. Their host alone does not, because several may run on one machine. */

/** PERSISTED: the label of each store but the first. Its value is the group of the first. */
export const GROUP_LABEL = "rutile-beside";

export interface GroupedStore {
  readonly address: string;
  readonly labels?: readonly { readonly key: string; readonly value: string }[] | undefined;
}

/** Returns the address of the first store, in the characters that a label may have; "" if it has lost its address. */
export function groupOf({ address, labels }: GroupedStore): string {
  const label = labels?.find(({ key }) => key === GROUP_LABEL);
  return label?.value ?? address.replace(/^[^a-z0-9]+/i, "").replace(/[^a-z0-9.-]/gi, "_");
}
