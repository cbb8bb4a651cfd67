/** The processor time that an agent needs to open the database of an old region. Each former host has a forgotten deletion. */
import { join } from "node:path";
import { ORIGIN_ID_LENGTH, Ranges } from "@patina/base";
import { type Figure, figure } from "../report.ts";
import { openStore } from "../subjects/databases.ts";
import type { Suite } from "./suite.ts";

const ROUNDS = 3;

export const openingSuite: Suite = async ({ dir, isQuick }) =>
  (isQuick ? [2000] : [20_000, 100_000]).map((count) => openingAmong(count, join(dir, `${count}.db`)));

function openingAmong(count: number, path: string): Figure {
  const origins = Array.from({ length: count }, (_, n) =>
    n.toString(16).padStart(8, "0").padEnd(ORIGIN_ID_LENGTH, "f"),
  );
  const heads = new Map(origins.map((origin) => [origin, 500]));
  const database = openStore(path);
  database.merges.finish(new Map(origins.map((origin) => [origin, Ranges.of(1, 500)])), {
    heads,
    horizon: 1n,
    settled: heads,
  });
  database.close();
  const values = Array.from({ length: ROUNDS }, () => {
    const before = process.cpuUsage();
    openStore(path).close();
    const { user, system } = process.cpuUsage(before);
    return (user + system) / 1e6;
  });
  return figure({ name: `open a database with ${count} origins: processor time`, unit: "s", values });
}
