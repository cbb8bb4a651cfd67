/** `patina checkpoint keygen` and `rotate-key`: the key file of a signed or encrypted store. */
import { existsSync } from "node:fs";
import { AppError, must } from "@patina/base";
import {
  isRotated,
  type KeyRing,
  newKeyRing,
  openObjectStore,
  readKeyRing,
  retireOldKeys,
  rewrapStoreKey,
  withNewKey,
} from "@patina/checkpoint";
import { newBytes, writeSecret } from "@patina/system";
import type { Command } from "commander";
import { note } from "../output.js";

export function addCheckpointKeys(checkpoint: Command): void {
  checkpoint
    .command("keygen")
    .description("create the key file for a new store")
    .argument("<file>")
    .option("--encrypt", "encrypt everything; without it, checkpoints are only signed")
    .action(keygen);
  checkpoint
    .command("rotate-key")
    .description("add a new key to a key file and to the store")
    .argument("<url>", "the store")
    .requiredOption("--key-file <file>", "the store's key file, which receives the new key")
    .option("--retire", "delete the old keys, here and in the store, instead of adding a new one")
    .action(rotate);
}

function keygen(file: string, { encrypt }: { encrypt?: boolean }): void {
  if (existsSync(file)) {
    throw new AppError("bad-request", `${file} exists, and replacing it would lose the checkpoints it decrypts`, {
      hint: "Name another file, or `patina checkpoint rotate-key` to replace its key.",
    });
  }
  write(file, newKeyRing(encrypt === true ? "encrypted" : "signed", newBytes));
  note(`${file} is the only key to these checkpoints: keep a copy outside the store.`);
}

/**
 * Writes the key file before the store, so that the file always opens the store. If a run is killed in between, the next run
 * completes the rotation and creates no further key.
 */
async function rotate(url: string, options: { keyFile: string; retire?: boolean }): Promise<void> {
  const { keyFile, retire = false } = options;
  const objects = openObjectStore(url);
  const ring = await readKeyRing(keyFile);
  const isFinished = await isRotated(objects, ring);
  if (retire) {
    if (!isFinished) throw unfinished(url, keyFile);
    write(keyFile, { ...ring, keys: [must(ring.keys[0], "a current key")] });
    await retireOldKeys(objects);
    note(`${url} opens with key ${ring.keys[0]?.id} alone.`);
    return;
  }
  const next = isFinished ? withNewKey(ring, newBytes) : ring;
  write(keyFile, next);
  await rewrapStoreKey(objects, next, newBytes);
  note(`${url} opens with key ${next.keys[0]?.id}, too: copy ${keyFile} to every agent, then rotate-key --retire.`);
}

function unfinished(url: string, keyFile: string): AppError {
  return new AppError("sealing-mismatch", `${url} does not open with the current key of ${keyFile} yet`, {
    hint: "Run rotate-key without --retire first.",
  });
}

function write(file: string, ring: KeyRing): void {
  writeSecret(file, `${JSON.stringify(ring, undefined, 2)}\n`);
}
