/**
 * Determines which object store and key file a host uses. Normally the configuration says so, but `patina fleet
 * move-store` can switch a running agent to another store. An agent may not write its configuration, so it records the
 * move in a note beside its data directory, where a restore does not touch it:
 *
 *     <node_dir>.store.json               the new store, its key file's name, any credentials, and the former stores
 *     <node_dir>.checkpoint-<id>.json     that key file
 *
 * Losing the note is safe. The configuration then leads to the old store, which is marked as moved, so the agent
 * refuses to use it.
 */
import { readFile } from "node:fs/promises";
import { dirname, join, resolve } from "node:path";
import {
  KEY_FILE_NAME,
  keyFileNameOf,
  type KeyRing,
  parseKeyRing,
  readKeyRing,
  type S3Credentials,
  textOfKeyRing,
} from "@patina/checkpoint";
import { isSameStore } from "@patina/operator";
import { removeDurably, writeSecret } from "@patina/system";
import { z } from "zod";
import type { CheckpointConfig } from "../config.ts";

/** The most old stores that a note lists. A store that drops off the list is still marked as moved, and unusable. */
const REPLACED_MAX = 16;

export const s3CredentialsSchema = z.object({
  accessKeyId: z.string(),
  secretAccessKey: z.string(),
  sessionToken: z.string().exactOptional(),
});

const noteSchema = z.object({
  store: z.string(),
  /** The name of the new store's key file, or null if that store is neither signed nor encrypted. */
  key: z.string().regex(KEY_FILE_NAME).nullable(),
  credentials: s3CredentialsSchema.optional(),
  replaces: z.array(z.string()),
});

type Note = z.infer<typeof noteSchema>;

export interface StoreLocation {
  readonly store: string;
  readonly keyFile: string | undefined;
  /** Replaces the credentials that the process would find in its environment. */
  readonly credentials?: S3Credentials | undefined;
  /** The cluster for which the store is opened, so that a move of that cluster alone is noticed. */
  readonly cluster?: string | undefined;
}

/** The configuration keys that determine the store's location. */
export interface StoreConfig {
  readonly node_dir: string;
  readonly checkpoint: CheckpointConfig;
  /** The keyring's directory also receives the key files that are delivered in a join bundle or by a signer. */
  readonly gossip?: { readonly keyring?: string | undefined } | undefined;
}

/**
 * Returns the store and key file to use. After a move from store A to store B, the note applies if the configuration
 * names A or B. If the configuration names an unrelated store, the note is ignored.
 */
export async function storeLocationOf(config: StoreConfig): Promise<StoreLocation> {
  const { store, key_file: keyFile } = config.checkpoint;
  const note = await readNote(config);
  if (note === undefined) return { store, keyFile };
  const isConfigUpToDate = isSameStore(note.store, store);
  const noteApplies = isConfigUpToDate || note.replaces.some((former) => isSameStore(former, store));
  if (!noteApplies) return { store, keyFile };
  // Prefer the configured URL if it names the new store, because the operator may have changed a parameter since the
  // move. The join bundle that brought this URL has also put the store's credentials into the environment.
  const access = isConfigUpToDate ? { store } : { store: note.store, credentials: note.credentials };
  if (note.key === null) return { ...access, keyFile: isConfigUpToDate ? keyFile : undefined };
  return { ...access, keyFile: await findKeyFile(config, note.key) };
}

/**
 * Returns the path of the new store's key file. The choices are, in order: the configured file, a delivered file, and
 * the copy beside the note. The copy comes last, because a key rotation updates only the other two files.
 */
async function findKeyFile(config: StoreConfig, keyName: string): Promise<string> {
  const gossipKeyring = config.gossip?.keyring;
  const deliveredPath = gossipKeyring && join(dirname(gossipKeyring), keyName);
  for (const path of [config.checkpoint.key_file, deliveredPath]) {
    if (path === undefined) continue;
    const ring = await readKeyRing(path).catch(() => undefined);
    // Check that this file is for the new store. `keyFileNameOf` gives each store's key file its own name, which stays
    // the same when the keys are rotated.
    if (ring !== undefined && keyFileNameOf(ring) === keyName) return path;
  }
  return beside(config, keyName);
}

/** Records a move. The key file is written first, so an interruption cannot leave a note without its key file. */
export async function writeMoveNote(
  config: StoreConfig,
  store: string,
  ring: KeyRing | undefined,
  credentials?: S3Credentials,
): Promise<void> {
  const previousNote = await readNote(config);
  const earlierStores = previousNote === undefined ? [] : [previousNote.store, ...previousNote.replaces];
  const replaces = [...new Set([config.checkpoint.store, ...earlierStores])];
  const key = ring === undefined ? null : keyFileNameOf(ring);
  if (ring !== undefined) writeSecret(beside(config, keyFileNameOf(ring)), textOfKeyRing(ring));
  const note: Note = { store, key, credentials, replaces: replaces.slice(0, REPLACED_MAX) };
  writeSecret(beside(config, "store.json"), `${JSON.stringify(note)}\n`);
  const formerKey = previousNote?.key ?? null;
  if (formerKey !== null && formerKey !== key) removeDurably(beside(config, formerKey));
}

/**
 * Deletes the note and the copy of the key file, once the configuration names the new store and its key file.
 * Otherwise, the copy would keep keys on the disk after a rotation has retired them.
 */
export async function deleteMoveNoteIfObsolete(config: StoreConfig): Promise<void> {
  const note = await readNote(config);
  const { keyFile } = await storeLocationOf(config);
  if (note === undefined || !isSameStore(note.store, config.checkpoint.store)) return;
  if (keyFile !== config.checkpoint.key_file) return;
  if (note.key !== null) removeDurably(beside(config, note.key));
  removeDurably(beside(config, "store.json"));
}

/** Returns the file name under which to save a key file that a signer has sent. Throws `config-invalid`. */
export function keyFileNameIn(text: string): string {
  return keyFileNameOf(parseKeyRing(text, "the signer's key for checkpoints"));
}

async function readNote(config: StoreConfig): Promise<Note | undefined> {
  try {
    return noteSchema.parse(JSON.parse(await readFile(beside(config, "store.json"), "utf8")));
  } catch {
    return undefined; // A missing or unreadable note counts as no move.
  }
}

function beside({ node_dir: nodeDir }: StoreConfig, name: string): string {
  return `${resolve(nodeDir)}.${name}`;
}
