/** The manual and the table of findings agree. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { KINDS } from "./kinds.js";

const read = (path: string): string => readFileSync(new URL(`../../../ops/${path}`, import.meta.url), "utf8");

test("the guide has every finding with its severity", () => {
  const rows = [...read("guide/operate/monitoring.md").matchAll(/^\| `([a-z-]+)` +\| (problem|warning|note) /gm)];
  const severities = Object.entries(KINDS).map(([name, [severity]]) => [name, severity]);
  expect(Object.fromEntries(rows.map(([, name, severity]) => [name, severity]))).toEqual(
    Object.fromEntries(severities),
  );
});

test("every runbook exists, with its section", () => {
  const missing = Object.values(KINDS).flatMap(([, , , runbook]) => {
    const [path = "", section] = runbook.split("#");
    const sections = [...read(path).matchAll(/^#+ (.*)/gm)].map(([, title = ""]) =>
      title
        .toLowerCase()
        .replaceAll(/[^\w -]/g, "")
        .replaceAll(" ", "-"),
    );
    return section === undefined || sections.includes(section) ? [] : runbook;
  });
  expect(missing).toEqual([]);
});
