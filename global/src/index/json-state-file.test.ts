/** A file that an operator edits is reported as invalid until it is corrected. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { z } from "zod";
import { JsonStateFile } from "./json-state-file.ts";

test("an invalid file fails at every read", () => {
  const dir = mkdtempSync(join(tmpdir(), "patina-file-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const file = new JsonStateFile(join(dir, "number.json"), z.number());
  writeFileSync(file.path, "{");
  for (let read = 0; read < 2; read++) expect(() => file.readIfChanged(0)).toThrow("is invalid");
  writeFileSync(file.path, "7");
  expect([file.readIfChanged(0), file.readIfChanged(0)]).toEqual([7, undefined]);
});
