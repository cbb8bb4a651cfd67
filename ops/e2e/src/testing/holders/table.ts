/** Reads the table of secrets in security.md, and compares a row with what a holder achieved. */
import { must } from "@patina/base";
import { manualText } from "@patina/testkit";
import { type Cluster, CLUSTERS } from "./site.ts";
import type { Result } from "./trial.ts";
import { EFFECTS } from "./ways.ts";

const EXAMPLES_MAX = 3;
const SWAPPED = { iad: "fra", fra: "iad", global: "global" } as const;

/** The cells of each row, under the text of its first column. */
export function readTable(): ReadonlyMap<string, readonly string[]> {
  const lines = manualText("operate/security#What each secret allows").match(/^\|.*/gm) ?? [];
  const [head = [], , ...rows] = lines.map((line) =>
    line
      .split("|")
      .slice(1, -1)
      .map((cell) => cell.trim()),
  );
  if (head.slice(1).join() !== EFFECTS.join()) throw new Error(`the table's columns are not ${EFFECTS.join()}`);
  return new Map(rows.map(([holder = "", ...cells]) => [holder, cells]));
}

/** The table describes the secrets of iad, so the regions are swapped for a holder whose `home` is fra. */
export function differences(row: string, { evidence, faults }: Result, home: Cluster): string[] {
  const cells = must(readTable().get(row), `the row "${row}"`);
  const wrongCells = EFFECTS.flatMap((effect, column) =>
    CLUSTERS.flatMap((cluster) => {
      const found = evidence.filter((it) => it.effect === effect && it.cluster === cluster);
      const isGranted = cells[column]?.split(", ").includes(home === "fra" ? SWAPPED[cluster] : cluster) === true;
      if (isGranted) return found.some(({ isShown }) => isShown) ? [] : [`cannot ${effect} in ${cluster}`];
      return found.length === 0 ? [] : [`can ${effect} in ${cluster}: ${examples(found.map(({ how }) => how))}`];
    }),
  );
  return faults.length === 0 ? wrongCells : [...wrongCells, examples(faults)];
}

function examples(all: readonly string[]): string {
  const distinct = [...new Set(all)];
  const more = distinct.length > EXAMPLES_MAX ? [`${distinct.length - EXAMPLES_MAX} more`] : [];
  return [...distinct.slice(0, EXAMPLES_MAX), ...more].join("; ");
}
