/** Turns the rounds of all subjects into rows: today's figure, followed by the same figure of each other subject. */
import { type Figure, figure, figureAlone, type Measured } from "../../report.ts";

export const TODAY = "today";

export interface Sample {
  readonly who: string;
  readonly measures: readonly Measured[];
}

export function figuresOf(samples: readonly Sample[], p99MsMax?: number): Figure[] {
  const all = samples.flatMap(({ who, measures }) => measures.map((it) => ({ ...it, who })));
  const subjects = [...new Set([TODAY, ...all.map(({ who }) => who)])];
  return [...new Map(all.map(({ name, unit }) => [name, unit]))].flatMap(([name, unit]) => {
    const of = (who: string): Measured => {
      const values = all.flatMap((it) => (it.who === who && it.name === name ? it.values : []));
      return { name: `${name}, ${who}`, unit, values };
    };
    return subjects.flatMap((who) => {
      const [measured, versus] = [of(who), of(TODAY)];
      if (measured.values.length === 0) return [];
      if (unit === "%") return lossOf(measured);
      if (who !== TODAY && measured.values.length === versus.values.length)
        return figure(measured, { versus, better: unit.endsWith("/s") ? "more" : "less" });
      const hasGoal = who === TODAY && p99MsMax !== undefined && name.endsWith("DNS p99");
      return hasGoal ? figureAlone(measured, { of: "value", atMost: p99MsMax }) : figure(measured);
    });
  });
}

/** A median would hide the losses of a single round. Without losses, there is no row. */
function lossOf({ name, unit, values }: Measured): Figure[] {
  const worst = Math.max(...values);
  return worst === 0 ? [] : [figure({ name: `${name} (worst round)`, unit, values: [worst] })];
}
