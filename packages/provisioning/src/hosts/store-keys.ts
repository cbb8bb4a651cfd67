/**
 * Keeps the keys that sign or encrypt a fleet's backups (checkpoints), as files in the operator's fleet directory. For
 * example, when the backups move to a new S3 bucket (a _store_), `prepare` saves a key for that bucket. Once the fleet
 * uses the bucket, `makePreparedKeyCurrent` makes that key the current one, and archives the key of the old backups.
 *
 * The files have fixed names, and are not listed in `fleet.json`, because earlier releases drop unknown fields when
 * they rewrite that file.
 *
 *   checkpoint-key.json             the current store's key
 *   checkpoint-key.for-<id>.json    the key prepared for a new store, where the id is a hash of its URL
 *   former-checkpoint-<id>.json     the keys of former stores
 */
import { createHash } from "node:crypto";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { KEY_FILE_NAME, keyFileNameOf, type KeyRing, parseKeyRing, textOfKeyRing } from "@patina/checkpoint";
import { moveDurably, writeSecret } from "@patina/system";

export class StoreKeys {
  readonly path: string;
  readonly #dir: string;

  constructor(dir: string) {
    this.#dir = dir;
    this.path = join(dir, "checkpoint-key.json");
  }

  /** Returns the current key, if there is one. Throws `config-invalid` for a damaged file. */
  readCurrent(): KeyRing | undefined {
    return readKeyFile(this.path);
  }

  readPreparedFor(store: string): KeyRing | undefined {
    return readKeyFile(this.pathFor(store));
  }

  /**
   * Saves a key for a new store. Call it before anything is signed or encrypted with the key, so that an interruption
   * cannot lose the key.
   */
  prepare(store: string, ring: KeyRing): void {
    writeSecret(this.pathFor(store), textOfKeyRing(ring));
  }

  /** Archives the old key, unless the prepared key is the same or a rotation. Does nothing if none was prepared. */
  makePreparedKeyCurrent(store: string): void {
    const currentKey = this.readCurrent();
    const preparedKey = this.readPreparedFor(store);
    if (preparedKey === undefined) return;
    if (currentKey !== undefined && !isSameOrRotated(currentKey, preparedKey))
      writeSecret(this.#archivePathOf(currentKey), textOfKeyRing(currentKey));
    moveDurably(this.pathFor(store), this.path);
  }

  /** Leaves the store without a current key. */
  archiveCurrent(): void {
    const currentKey = this.readCurrent();
    if (currentKey !== undefined) moveDurably(this.path, this.#archivePathOf(currentKey));
  }

  readFormer(): KeyRing[] {
    return this.#formerNames().flatMap((name) => readKeyFile(join(this.#dir, `former-${name}`)) ?? []);
  }

  /** The names under which hosts may have the current key and the former ones. */
  namesOnHosts(): string[] {
    const current = this.readCurrent();
    const former = this.#formerNames();
    return current === undefined ? former : [keyFileNameOf(current), ...former];
  }

  pathFor(store: string): string {
    return join(this.#dir, `checkpoint-key.for-${createHash("sha256").update(store).digest("hex").slice(0, 16)}.json`);
  }

  #archivePathOf(ring: KeyRing): string {
    return join(this.#dir, `former-${keyFileNameOf(ring)}`);
  }

  #formerNames(): string[] {
    const files = existsSync(this.#dir) ? readdirSync(this.#dir) : [];
    return files.map((name) => name.replace(/^former-/, "")).filter((name) => KEY_FILE_NAME.test(name));
  }
}

/**
 * Whether two keys are the same, or one is a rotation of the other. Each has a secret string that hides the names of
 * the stored objects. A rotation never changes that secret, so it identifies the key.
 */
function isSameOrRotated({ names: namingSecret }: KeyRing, { names: otherNamingSecret }: KeyRing): boolean {
  return namingSecret === otherNamingSecret;
}

function readKeyFile(path: string): KeyRing | undefined {
  return existsSync(path) ? parseKeyRing(readFileSync(path, "utf8"), path) : undefined;
}
