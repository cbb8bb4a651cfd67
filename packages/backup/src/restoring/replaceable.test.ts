/** Which faults on a host are known to make an agent's switch to restored data fail. */
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { checkpointConfigSchema } from "../config.ts";
import { assertDataDirReplaceable } from "./replaceable.ts";

let dir: string;
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "patina-next-start-"));
  mkdirSync(join(dir, "node"));
});
afterEach(() => rmSync(dir, { recursive: true }));

async function check(nodeDir: string, checkpoint: object = {}): Promise<void> {
  return assertDataDirReplaceable({
    node_dir: join(dir, nodeDir),
    cluster: { name: "iad" },
    checkpoint: checkpointConfigSchema.parse({ store: "memory:next-start", ...checkpoint }),
  });
}

test("faults that an agent survives are not reported, and the check leaves nothing behind", async () => {
  await check("node", { key_file: join(dir, "missing.json") });
  await check("not/yet/created");
  expect(readdirSync(dir)).toEqual(["node"]);
});

test("an invalid store URL is reported", async () => {
  await expect(check("node", { store: "ftp://backups" })).rejects.toThrow("names no supported object store");
});

test("a place in which no directory can be created is reported", async () => {
  writeFileSync(join(dir, "file"), "");
  await expect(check("file/node")).rejects.toThrow(`cannot write to ${dir}/file (ENOTDIR: not a directory)`);
});
