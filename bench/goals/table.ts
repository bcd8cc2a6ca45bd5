/** Prints the table of goals in Markdown: the figures of both bindings, their peers, and the verdicts. */
import type { Report } from "../harness.js";
import { figure } from "../server/support/loads.js";
import type { Binding, GoalOptions } from "./options.js";
import { type Goal, type Line, type Load, labelOf, type Measured, shown } from "./rows.js";

/** Returns a line's figure in each round; no figures where that side did not run. */
type Figures = (name: string, load?: Load) => number[];

const meanOf = (values: readonly number[]): number => values.reduce((sum, value) => sum + value, 0) / values.length;

function rangeOf(values: readonly number[], unit: string): string {
  if (values.length === 0) return "";
  const [low, high] = [shown(Math.min(...values)), shown(Math.max(...values))];
  return `${low === high ? low : `${low} to ${high}`} ${unit}`;
}

function goalText({ metric }: Line, { factor, of }: Goal): string {
  const bound = `${metric.better === "lower" ? "≤" : "≥"} ${factor} ×`;
  if (of === "librocksdb") return `npm ${bound} librocksdb`;
  return `${bound} ${typeof of === "string" ? of : of.name}`;
}

/** Compares the means of the rounds, for each binding that the goal applies to. */
function verdictOf({ metric }: Line, { factor, of }: Goal, bindings: readonly Binding[], figures: Figures): string {
  const verdicts = bindings
    .filter((binding) => binding !== of)
    .flatMap((binding) => {
      const base = typeof of === "string" ? figures(of) : figures(binding, of);
      const ratio = meanOf(figures(binding)) / meanOf(base);
      if (!Number.isFinite(ratio)) return [];
      const isMet = metric.better === "lower" ? ratio <= factor : ratio >= factor;
      return [`${binding} ${isMet ? "yes" : "NO"} (${ratio.toFixed(2)})`];
    });
  return verdicts.join(", ") || "not measured";
}

function cellsOf(line: Line, bindings: readonly Binding[], figures: Figures): string[] {
  const { goals = [], load, metric, title } = line;
  const peers = load.peers
    .filter((peer) => line.hidesPeers !== true && figures(peer).length > 0)
    .map((peer) => `${peer} ${rangeOf(figures(peer), metric.unit)}`);
  return [
    title,
    ...bindings.map((binding) => rangeOf(figures(binding), metric.unit)),
    [...peers, ...(line.beside === undefined ? [] : [line.beside()])].join("; "),
    goals.map((goal) => goalText(line, goal)).join("; "),
    goals.map((goal) => verdictOf(line, goal, bindings, figures)).join("; "),
  ];
}

/** Returns the table of one build with one number of connections. */
export function goalTable(lines: readonly Line[], measured: readonly Measured[], bindings: readonly Binding[]): string {
  const head = ["load", ...bindings, "beside it", "goal", "met"];
  const body = lines
    .filter((line) => measured.some(({ load }) => load === line.load))
    .map((line) =>
      cellsOf(line, bindings, (name, load = line.load) => {
        const found = measured.find((it) => it.load === load && it.side.name === name);
        return found?.samples.map(line.metric.of) ?? [];
      }),
    );
  return [head, head.map(() => "---"), ...body].map((cells) => `| ${cells.join(" | ")} |`).join("\n");
}

/** Prints a table for each build and number of connections, and returns all figures as reports. */
export function printGoals(lines: readonly Line[], measured: readonly Measured[], options: GoalOptions): Report[] {
  for (const build of options.builds) {
    for (const connections of options.connections) {
      const part = measured.filter((it) => it.connections === connections && (it.side.build ?? build) === build);
      if (part.length === 0) continue;
      const over = part.some(({ load }) => load.hasConnections) ? `, ${connections} connections` : "";
      console.log(`\n${build}${over}, ${options.records} records`);
      console.log("Times are the server's processor time for one operation, unless said.\n");
      console.log(goalTable(lines, part, options.bindings));
    }
  }
  return lines.flatMap(({ hidesPeers, load, metric, title }) =>
    measured
      .filter((it) => it.load === load && (hidesPeers !== true || it.side.build !== undefined))
      .map(({ connections, samples, side }) => ({
        ...figure(title, labelOf(side, options), samples.map(metric.of), "-", metric.unit, metric.better),
        params: load.hasConnections ? { connections } : {},
      })),
  );
}
