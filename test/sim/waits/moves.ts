/** What a seed of --retries draws: a run of --waits in which most transactions are retried, with one further move. */
import type { Prng } from "../../../src/base/index.js";
import type { SimOptions } from "../options.js";
import { MODES, type Mode, type Move, PLAIN_KEYS, some, type WaitsPlan, waitsOptions } from "./draw.js";

const OPTIMISTIC = MODES.filter(({ pessimistic }) => !pessimistic);
const SERIALIZABLE = OPTIMISTIC.filter(({ isolation }) => isolation === "serializable");

function mostly(prng: Prng, modes: readonly Mode[]): readonly Mode[] {
  return prng.ratio(3, 4) ? modes : MODES;
}

/** Each move changes the plan so that retries meet it often. The seeds take the moves in turn. */
const MOVES: Record<Move, (prng: Prng) => Partial<WaitsPlan>> = {
  "late calls": (prng) => ({
    layout: prng.pick(["one store", "one store", "one store", "one store", "three stores", "replicas with one leader"]),
    keys: PLAIN_KEYS,
    kinds: ["transaction", "hold", "hold", "increment", prng.pick(["transaction", "increment", "batch", "read"])],
    modes: mostly(prng, OPTIMISTIC),
    clients: 4,
    programs: 4,
    callsEach: 8,
    functionMaxMs: prng.pick([50, 200]),
    link: "late",
  }),
  gc: (prng) => ({
    kinds: ["transaction", "transaction", "hold", "hold", prng.pick(["put", "batch"])],
    modes: mostly(prng, OPTIMISTIC),
    functionMaxMs: 8_000,
    programs: prng.range(2, 4),
    callsEach: 3,
    hasGc: true,
  }),
  "gc and cuts": (prng) => ({
    layout: "three stores",
    keys: [prng.pick(["b1", "c1"]), "a1"],
    kinds: ["transaction"],
    modes: mostly(prng, SERIALIZABLE),
    sharesReads: prng.ratio(3, 4),
    clients: 3,
    programs: 2,
    callsEach: 1,
    functionMaxMs: prng.pick([2_000, 4_000]),
    hasGc: true,
    link: "cut",
  }),
  "one client": (prng) => ({
    clients: 1,
    programs: prng.range(3, 5),
    callsEach: 8,
    modes: mostly(prng, SERIALIZABLE),
    keys: PLAIN_KEYS,
    hastyPercent: prng.pick([0, 15]),
  }),
  "inner calls": (prng) => ({
    kinds: ["transaction", "transaction", "put", ...some(prng, ["batch", "hold"] as const)],
    functionMaxMs: prng.pick([400, 2_500]),
  }),
  // A blocked event loop stops all calls of its client, so each program has a client of its own.
  "blocking functions": () => ({ clients: 3, programs: 3, callsEach: 3, functionMaxMs: 3_000 }),
  expire: (prng) => ({
    kinds: ["transaction", "transaction", "lease", "lease", prng.pick(["put", "increment"])],
    modes: mostly(
      prng,
      MODES.filter(({ pessimistic }) => pessimistic),
    ),
    functionMaxMs: 1_000,
  }),
};

function planOf(seed: bigint, prng: Prng): WaitsPlan {
  const moves = Object.keys(MOVES) as Move[];
  const move = moves[Number(seed % BigInt(moves.length))] as Move;
  const plan: Omit<WaitsPlan, "isSplit" | "thinkMeanMs"> = {
    move,
    layout: prng.pick(["directory", "directory", "one store", "one store", "three stores"]),
    keys: PLAIN_KEYS.slice(0, prng.range(2, 4)),
    kinds: [...some(prng, ["read", "put", "batch", "increment"] as const), "transaction", "transaction"],
    modes: some(prng, MODES),
    sharesReads: false,
    clients: prng.range(1, 4),
    programs: prng.range(3, 7),
    callsEach: prng.range(3, 7),
    functionMaxMs: prng.pick([400, 1_500]),
    ttlMs: 500,
    hastyPercent: 0,
    hasDeath: false,
    hasFaults: false,
    ...MOVES[move](prng),
  };
  const isSplit = plan.layout === "three stores" || prng.ratio(1, 3);
  return { ...plan, isSplit, thinkMeanMs: plan.functionMaxMs / prng.pick([3, 8, 30]) };
}

export function retriesOptions(seed: bigint): SimOptions {
  return waitsOptions(seed, planOf);
}
