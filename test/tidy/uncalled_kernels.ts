/** Kernels that the product does not call yet. Each must get a caller or be deleted. */
export const UNCALLED_KERNELS: readonly string[] = [
  "keyAppendTs",
  "keySplitTs",
  "memcomparableDecode",
  "memcomparableEncode",
];
