/** Draws two loads that differ in one input, on both sides of a constant at which a shortcut could switch off. */
import { MIB, type Prng } from "../../../src/base/index.js";
import type { Shape } from "./history.js";

export interface Load extends Shape {
  readonly cacheBytes: number;
  readonly isReadOnly?: boolean;
}

interface Input {
  readonly name: string;
  /** The values of two neighbours. Successive rounds of seeds take each pair in turn. */
  readonly sides: readonly (readonly [number, number])[];
  /** How many times the cost of one may be that of the other, if less than five. */
  readonly factorMax?: number;
  /** Draws the same for both values, and `most` is the greater. */
  draw(prng: Prng, value: number, most: number): Partial<Load>;
}

const ROOMY = 64 * MIB;
const KEYS_BYTES_MAX = 3 * MIB;

function longKeys(prng: Prng, keyBytes: number, most: number): Partial<Load> {
  const depth = Math.min(prng.pick([150, 400]), Math.floor(KEYS_BYTES_MAX / most / 20));
  return { keyBytes, rows: 20, depth, valueBytes: 10 };
}

/** Pages grow with keys from 256 bytes on, a span counts twice from 1 KiB on, and 7,200 bytes encode to the limit. */
const KEY_LENGTHS: Input["sides"] = [
  [850, 950],
  [3600, 7200],
  [200, 260],
  [450, 900],
];

export const INPUTS: readonly Input[] = [
  {
    name: "updates since a snapshot",
    sides: [
      [0, 100],
      [1, 3],
      [8, 300],
    ],
    draw: (prng, laterUpdates) => ({ laterUpdates, rows: 100, depth: prng.pick([1, 8]) }),
  },
  {
    name: "bytes of a key, with pages",
    sides: KEY_LENGTHS,
    draw: (prng, ...lengths) => ({
      past: prng.pick(["deleted", "expired", "range deleted"]),
      ...longKeys(prng, ...lengths),
    }),
  },
  {
    name: "bytes of a key, with dead spans alone",
    sides: KEY_LENGTHS,
    draw: (prng, ...lengths) => ({ past: "range deleted", cacheBytes: 0, ...longKeys(prng, ...lengths) }),
  },
  {
    name: "Lock records of a row",
    sides: [
      [0, 600],
      [7, 9],
      [30, 40],
      [8, 3000],
    ],
    draw: (prng, locks, most) => ({ locks, rows: 20, lockedRows: prng.pick([3, most > 600 ? 1 : 20]) }),
  },
  {
    name: "expired keys beside each watched row",
    sides: [
      [40, 24],
      [9, 5],
      [1, 7],
      [60, 70],
    ],
    draw: (_prng, depth) => ({ past: "expired", depth, rows: 200, valueBytes: 10, hasTtl: true }),
  },
  {
    name: "read-only opening",
    sides: [[0, 1]],
    factorMax: 2,
    draw: (prng, value) => ({ isReadOnly: value === 1, valueBytes: prng.pick([300, 800]), rows: 100, cacheBytes: 0 }),
  },
  {
    name: "bytes of a raw key",
    sides: [
      [16, 17],
      [25, 26],
    ],
    factorMax: 2,
    draw: (_prng, keyBytes) => ({ past: "raw overwritten", isV1: true, keyBytes, rows: 1000, valueBytes: 800 }),
  },
];

/** `prngOf` returns the same random source each time. */
export function drawNeighbours(seed: number, prngOf: () => Prng) {
  const { draw, factorMax = 5, name, sides } = INPUTS[seed % INPUTS.length] as Input;
  const values = sides[Math.floor(seed / INPUTS.length) % sides.length] as Input["sides"][number];
  const loads = values.map((value): Load => {
    const prng = prngOf();
    const order = prng.pick(["ascending", "descending", "random"] as const);
    const usual = { past: "overwritten", rows: 20, depth: 1, cacheBytes: ROOMY } as const;
    return { ...usual, order, valueBytes: prng.pick([10, 60, 300]), ...draw(prng, value, Math.max(...values)) };
  });
  return { name: `${values.join(" and ")} ${name}`, loads, factorMax };
}
