/** Tells which stores one `rutile start` runs. Their addresses do not, because several may run on one machine. */

/** PERSISTED: the label of each store but the first. Its value is the id of the first, which outlasts its address. */
export const GROUP_LABEL = "rutile-beside";

export interface GroupedStore {
  readonly id: number;
  readonly labels?: readonly { readonly key: string; readonly value: string }[] | undefined;
}

/** Returns the id of the first store of its `rutile start`. For any other store, that is its own id. */
export function groupOf({ id, labels }: GroupedStore): number {
  return Number(labels?.find(({ key }) => key === GROUP_LABEL)?.value) || id;
}
