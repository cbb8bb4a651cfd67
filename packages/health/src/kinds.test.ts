/** The manual and the table of findings agree. */
import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { KINDS } from "./kinds.ts";

const read = (path: string): string => readFileSync(new URL(`../../../ops/${path}`, import.meta.url), "utf8");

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
