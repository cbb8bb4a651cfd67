/** Which store an agent uses after a move, when its configuration changes. */
import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { checkpointConfigSchema } from "../config.ts";
import { deleteMoveNoteIfObsolete, writeMoveNote, type StoreConfig, storeLocationOf } from "./store-setting.ts";

test("the note of a move takes a URL with other parameters for the same store", async () => {
  const dir = mkdtempSync(join(tmpdir(), "patina-store-setting-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const naming = (store: string): StoreConfig => ({
    node_dir: join(dir, "node"),
    checkpoint: checkpointConfigSchema.parse({ store }),
  });
  const credentials = { accessKeyId: "next", secretAccessKey: "secret" };
  await writeMoveNote(naming("s3://former"), "s3://next", undefined, credentials);
  const [outdated, settled] = [naming("s3://former?create_only=0"), naming("s3://next?create_only=0")];
  await deleteMoveNoteIfObsolete(outdated);
  expect(await storeLocationOf(outdated)).toEqual({ store: "s3://next", credentials });
  expect(await storeLocationOf(settled)).toEqual({ store: "s3://next?create_only=0" });
  await deleteMoveNoteIfObsolete(settled);
  expect(readdirSync(dir)).toEqual([]);
});
