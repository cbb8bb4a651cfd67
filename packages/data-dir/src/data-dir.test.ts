/** The small files of a data directory may fail to be written. A directory in the place of their next version stands for such a disk. */
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { beforeEach, expect, test } from "vitest";
import { DataDir } from "./data-dir.ts";
import { FallbackCopy } from "./fallback-copy.ts";

let root: string;
let dir: string;

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "patina-data-dir-"));
  dir = join(root, "node");
  return () => rmSync(root, { recursive: true });
});

function block(name: string): () => void {
  mkdirSync(join(dir, name), { recursive: true });
  return () => rmSync(join(dir, name), { recursive: true });
}

test("a node starts although its number cannot be saved, and saves it later", () => {
  new DataDir(dir, 1000).close();
  const unblock = block("node.json.new");
  const second = new DataDir(dir, 2000);
  expect([second.identity.boot, second.whyUnsaved]).toEqual([2000, expect.stringContaining("node.json")]);
  unblock();
  second.retryUnsavedFiles();
  expect(second.whyUnsaved).toBeUndefined();
  second.close();
  const third = new DataDir(dir, 0);
  expect(third.identity).toEqual({ nodeId: second.identity.nodeId, boot: 2001 });
  third.close();
});

test("a new node does not start without its id on disk", () => {
  block("node.json.new");
  expect(() => new DataDir(dir, 1000)).toThrow(expect.objectContaining({ code: "store-failed" }));
});

test("a database is copied only while its directory takes no writes, and the next start removes the copy", async () => {
  new DataDir(dir, 1000).close();
  writeFileSync(join(dir, "state.db"), "rows");
  const [missing, unblock] = [join(root, "missing"), block("probe")];
  await expect(FallbackCopy.ifNecessary(dir, [missing])).rejects.toMatchObject({ code: "store-failed" });
  const path = (await FallbackCopy.ifNecessary(dir, [missing, root]))?.databasePath ?? "";
  expect([readFileSync(path, "utf8"), dirname(dirname(path))]).toEqual(["rows", root]);
  unblock();
  expect(await FallbackCopy.ifNecessary(dir, [missing, root])).toBeUndefined();
  expect(readdirSync(root)).toEqual(["node"]);
});
