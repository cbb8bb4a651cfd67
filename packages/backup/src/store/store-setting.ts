/**
 * Which store and key a host uses. That is its configuration, unless a move has switched the agent since: an agent may not write its
 * configuration, so it keeps a note beside its data directory, where a restore leaves it alone.
 *
 *     <node_dir>.store.json               the new store, the name of its key file, and the stores that it replaces
 *     <node_dir>.checkpoint-<id>.json     that key file
 *
 * A lost or damaged note is safe: the configuration then leads to the former store, whose mark refuses the agent.
 */
import { readFile } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import {
  KEY_FILE_NAME,
  keyFileNameOf,
  type KeyRing,
  parseKeyRing,
  readKeyRing,
  textOfKeyRing,
} from "@patina/checkpoint";
import { isSameStore } from "@patina/operator";
import { removeDurably, writeSecret } from "@patina/system";
import { z } from "zod";
import type { CheckpointConfig } from "../config.js";

/** Earlier stores are forgotten. Their marks still refuse the agent. */
const REPLACED_MAX = 16;

const noteSchema = z.object({
  store: z.string(),
  key: z.string().regex(KEY_FILE_NAME).nullable(),
  replaces: z.array(z.string()),
});

type Note = z.infer<typeof noteSchema>;

export interface StoreLocation {
  readonly store: string;
  readonly keyFile: string | undefined;
}

/** The keys of the configuration that decide it. */
export interface StoreConfig {
  readonly node_dir: string;
  readonly checkpoint: CheckpointConfig;
  /** Host files and signers put key files beside the keyring. */
  readonly gossip?: { readonly keyring?: string | undefined } | undefined;
}

/** Only reads. */
export async function storeLocationOf(config: StoreConfig): Promise<StoreLocation> {
  const { store, key_file: keyFile } = config.checkpoint;
  const note = await readNote(config);
  const isSettled = note !== undefined && isSameStore(note.store, store);
  if (note === undefined || !(isSettled || note.replaces.some((former) => isSameStore(former, store))))
    return { store, keyFile };
  // The operator may have changed a parameter since the move.
  const present = isSettled ? store : note.store;
  if (note.key === null) return { store: present, keyFile: isSettled ? keyFile : undefined };
  // The files that the operator delivers come first, since a rotation changes those.
  const keyring = config.gossip?.keyring;
  for (const path of [keyFile, keyring && join(dirname(keyring), note.key)]) {
    const ring = path === undefined ? undefined : await readKeyRing(path).catch(() => undefined);
    if (ring !== undefined && keyFileNameOf(ring) === note.key) return { store: present, keyFile: path };
  }
  return { store: present, keyFile: beside(config, note.key) };
}

/** The note is written last, so an interruption changes nothing. */
export async function noteMove(config: StoreConfig, store: string, ring: KeyRing | undefined): Promise<void> {
  const before = await readNote(config);
  const replaces = [...new Set([config.checkpoint.store, before?.store ?? [], before?.replaces ?? []].flat())];
  const key = ring === undefined ? null : keyFileNameOf(ring);
  if (ring !== undefined) writeSecret(beside(config, keyFileNameOf(ring)), textOfKeyRing(ring));
  const note: Note = { store, key, replaces: replaces.slice(0, REPLACED_MAX) };
  writeSecret(beside(config, "store.json"), `${JSON.stringify(note)}\n`);
}

/** Deletes the note and its key file once the configuration says the same, so that no retired key stays on the disk. */
export async function dropSettledNote(config: StoreConfig): Promise<void> {
  const [note, { keyFile }] = [await readNote(config), await storeLocationOf(config)];
  if (note === undefined || !isSameStore(note.store, config.checkpoint.store)) return;
  if (keyFile !== config.checkpoint.key_file) return;
  for (const name of [note.key ?? [], "store.json"].flat()) removeDurably(beside(config, name));
}

/** The name on a host of a key file that a signer has sent. Throws `config-invalid`. */
export function keyFileNameIn(text: string): string {
  return keyFileNameOf(parseKeyRing(text, "the signer's key for checkpoints"));
}

async function readNote(config: StoreConfig): Promise<Note | undefined> {
  try {
    return noteSchema.parse(JSON.parse(await readFile(beside(config, "store.json"), "utf8")));
  } catch {
    return undefined; // See the opening comment.
  }
}

function beside({ node_dir: nodeDir }: StoreConfig, name: string): string {
  return `${resolve(nodeDir)}.${name}`;
}
