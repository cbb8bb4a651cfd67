/** The planted bugs match the present sources. `npm run mutants` checks that each is caught. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { loadPlantedBugs, withBug } from "@patina/proofs";
import { expect, test } from "vitest";

const root = fileURLToPath(new URL("../..", import.meta.url));
const PLANTED = await loadPlantedBugs(root);

test.each(PLANTED)("planted bug: $name", (mutant) => {
  const source = readFileSync(join(root, mutant.file), "utf8");
  expect(withBug(source, mutant)).not.toBe(source);
  // Its timeout looks like a failed assertion, and so would count as a catch.
  expect(readFileSync(join(root, mutant.test), "utf8")).not.toContain("vi.waitFor");
});

test("no two bugs share a name, under which their results are kept", () => {
  expect(new Set(PLANTED.map(({ name }) => name)).size).toBe(PLANTED.length);
});

test("a bug is refused if its text is missing or not unique", () => {
  const mutant = { name: "it", file: "a.ts", from: "b", to: "c", test: "" };
  expect(withBug("a b", mutant)).toBe("a c");
  expect(() => withBug("a", mutant)).toThrow(/0 times in a.ts/);
  expect(() => withBug("b b", mutant)).toThrow(/2 times in a.ts/);
});

test("the page of evidence names one planted bug for each guarantee, and each name selects that bug alone", () => {
  const rowsOf = (page: string): string[] => {
    const [table = ""] =
      /^\| Guarantee .*?\n\n/ms.exec(readFileSync(join(root, "ops/guide/reference", page), "utf8")) ?? [];
    return table.trim().split("\n").slice(2);
  };
  const named = rowsOf("evidence.md").map((row) => row.split("|")[3]?.trim().slice(1, -1) ?? "");
  expect(named.length).toBeGreaterThan(0);
  expect(named).toHaveLength(rowsOf("guarantees.md").length);
  const selected = named.map((part) => PLANTED.flatMap(({ name }) => (name.includes(part) ? name : [])));
  expect(selected).toEqual(named.map((name) => [name]));
});
