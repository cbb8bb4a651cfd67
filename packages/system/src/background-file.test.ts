/** A file that is replaced in the background. */
import { mkdirSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { BackgroundFile } from "./background-file.ts";

function start() {
  const dir = mkdtempSync(join(tmpdir(), "background-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const [path, results] = [join(dir, "hint"), [] as string[]];
  const file = new BackgroundFile(path, (failure) => results.push(failure?.message.split(":")[0] ?? "written"));
  return { path, file, results };
}

test("of the texts that come during a write, only the latest is written", async () => {
  const { path, file, results } = start();
  for (const text of ["a", "b", "c", "d"]) file.write(text);
  await file.settled();
  expect([readFileSync(path, "utf8"), results]).toEqual(["d", ["written", "written"]]);
});

test("a failure is reported, leaves the old text, and does not stop later writes", async () => {
  const { path, file, results } = start();
  const write = async (text: string): Promise<string> => {
    file.write(text);
    await file.settled();
    return readFileSync(path, "utf8");
  };
  await write("old");
  mkdirSync(`${path}.new`);
  expect(await write("refused")).toBe("old");
  rmSync(`${path}.new`, { recursive: true });
  expect(await write("new")).toBe("new");
  expect(results).toEqual(["written", "EISDIR", "written"]);
});
