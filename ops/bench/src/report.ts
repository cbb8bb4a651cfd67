/** The result of a run: figures with their comparisons and goals, as a table or as lines of JSON. */
import { median, medianRatio } from "./rounds.ts";

/** The limit for the value itself, or for its ratio to the compared value. */
export type Goal =
  | { readonly of: "value" | "ratio"; readonly atLeast: number }
  | { readonly of: "value" | "ratio"; readonly atMost: number };

export interface Figure {
  readonly name: string;
  /** Null if it could not be measured here. The name says why. */
  readonly value: number | null;
  readonly unit: string;
  /** The name of the compared figure, which was measured in the same run. */
  readonly versus: string | null;
  /** How many times as good as `versus`, for every unit: 1 is equal, and 2 is twice as good. */
  readonly ratio: number | null;
  readonly goal: Goal | null;
}

/** The results of one contender, with one value per round. */
export interface Measured {
  readonly name: string;
  readonly unit: string;
  readonly values: readonly number[];
}

export interface Comparison {
  readonly versus: Measured;
  /** Higher rates are better, but lower times. */
  readonly better: "more" | "less";
  readonly goal?: Goal;
}

/** Returns the median of the rounds, and the median of each round's ratio to the compared value of the same round. */
export function figure({ name, unit, values }: Measured, comparison?: Comparison): Figure {
  const value = median(values);
  if (comparison === undefined) return { name, value, unit, versus: null, ratio: null, goal: null };
  const { versus, better, goal = null } = comparison;
  const ratio = better === "more" ? medianRatio(values, versus.values) : medianRatio(versus.values, values);
  return { name, value, unit, versus: versus.name, ratio, goal };
}

/** A figure with a goal, but without a comparison. */
export function figureAlone(measured: Measured, goal: Goal): Figure {
  return { ...figure(measured), goal };
}

export function unmeasured(name: string): Figure {
  return { name, value: null, unit: "", versus: null, ratio: null, goal: null };
}

/** Undefined without a goal. */
function reached({ value, ratio, goal }: Figure): boolean | undefined {
  if (goal === null) return undefined;
  const actual = goal.of === "value" ? value : ratio;
  if (actual === null) return false;
  return "atLeast" in goal ? actual >= goal.atLeast : actual <= goal.atMost;
}

/** One line of JSON: `{suite, name, value, unit, versus, ratio, goal, ok}`. */
export function jsonLine(suite: string, it: Figure): string {
  const { name, value, unit, versus, ratio } = it;
  const goal = it.goal === null ? null : goalText(it.goal);
  return JSON.stringify({ suite, name, value, unit, versus, ratio, goal, ok: reached(it) ?? null });
}

const HEADINGS = ["name", "value", "unit", "versus", "ratio", "goal", "ok"];
/** The columns with numbers, which are aligned to the right. */
const NUMBERS: ReadonlySet<number> = new Set([1, 4]);

export function table(suite: string, figures: readonly Figure[]): string {
  const rows = [HEADINGS, ...figures.map(cells)];
  const widths = HEADINGS.map((_, column) => Math.max(...rows.map((row) => (row[column] ?? "").length)));
  const lines = rows.map((row) => {
    const padded = row.map((cell, i) => (NUMBERS.has(i) ? cell.padStart(widths[i] ?? 0) : cell.padEnd(widths[i] ?? 0)));
    return `  ${padded.join("  ")}`.trimEnd();
  });
  return `${suite}\n${lines.join("\n")}\n`;
}

function cells(it: Figure): string[] {
  const { name, value, unit, versus, ratio, goal } = it;
  const isReached = reached(it);
  return [
    name,
    value === null ? "–" : numberText(value),
    unit,
    versus ?? "",
    ratio === null ? "" : `${numberText(ratio)}×`,
    goal === null ? "" : goalText(goal),
    isReached === undefined ? "" : isReached ? "yes" : "MISSED",
  ];
}

function goalText(goal: Goal): string {
  return "atLeast" in goal ? `${goal.of} >= ${goal.atLeast}` : `${goal.of} <= ${goal.atMost}`;
}

/** Three digits, since a shared machine does not allow more precision. */
function numberText(value: number): string {
  if (value !== 0 && Math.abs(value) < 100) return value.toPrecision(3);
  return Number(value.toPrecision(3)).toLocaleString("en-US", { maximumFractionDigits: 0 });
}
