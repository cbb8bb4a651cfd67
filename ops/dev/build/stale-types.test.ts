/** A checkout that was built before a source file was deleted ships the same types as a fresh one. */
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";

const { removeStaleTypes } = (await import(new URL("stale-types.mjs", import.meta.url).href)) as {
  removeStaleTypes: (workspace: string) => void;
};

test("only the declarations of deleted source files are removed", () => {
  const dir = mkdtempSync(join(tmpdir(), "patina-stale-types-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  expect(() => removeStaleTypes(dir), "before the first build").not.toThrow();

  for (const name of ["src", "dist"]) mkdirSync(join(dir, name));
  for (const name of ["src/kept.ts", "dist/kept.d.ts", "dist/kept.js", "dist/deleted.d.ts"])
    writeFileSync(join(dir, name), "");
  removeStaleTypes(dir);
  expect(readdirSync(join(dir, "dist")).toSorted()).toEqual(["kept.d.ts", "kept.js"]);
});
