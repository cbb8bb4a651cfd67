/**
 * Manages the key files for signed or encrypted checkpoint stores in the operator's fleet directory. A new key is first
 * prepared under a name for its store, and is adopted as the current key once the fleet uses that store. The files are
 * found by name rather than through `fleet.json`, because earlier releases drop unknown fields when they rewrite that
 * file.
 *
 *   checkpoint-key.json             the current store's key
 *   checkpoint-key.for-<id>.json    the key prepared for a new store, where the id is a hash of its URL
 *   former-checkpoint-<id>.json     the keys of former stores
 */
import { createHash } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { keyFileNameOf, type KeyRing, parseKeyRing, textOfKeyRing } from "@patina/checkpoint";
import { moveDurably, writeSecret } from "@patina/system";

export class StoreKeys {
  readonly path: string;
  readonly #dir: string;

  constructor(dir: string) {
    this.#dir = dir;
    this.path = join(dir, "checkpoint-key.json");
  }

  /** Returns the current key, if there is one. Throws `config-invalid` for a damaged file. */
  present(): KeyRing | undefined {
    return ringIn(this.path);
  }

  prepared(store: string): KeyRing | undefined {
    return ringIn(this.pathFor(store));
  }

  /**
   * Saves a key for a new store. Call it before anything is signed or encrypted with the key, so that an interruption
   * cannot lose the key.
   */
  prepare(store: string, ring: KeyRing): void {
    writeSecret(this.pathFor(store), textOfKeyRing(ring));
  }

  /**
   * Makes the key prepared for this store the current one, and keeps the previous key as a former key. Does nothing if
   * no key was prepared.
   */
  adopt(store: string): void {
    const currentKey = this.present();
    const preparedKey = this.prepared(store);
    if (preparedKey === undefined) return;
    // Save the current key, unless the prepared one is the same key or a rotation of it. The secret in `names`, which
    // hides the names of objects, tells these cases apart, because a rotation never changes it.
    if (currentKey !== undefined && currentKey.names !== preparedKey.names)
      writeSecret(join(this.#dir, `former-${keyFileNameOf(currentKey)}`), textOfKeyRing(currentKey));
    moveDurably(this.pathFor(store), this.path);
  }

  pathFor(store: string): string {
    return join(this.#dir, `checkpoint-key.for-${createHash("sha256").update(store).digest("hex").slice(0, 16)}.json`);
  }
}

function ringIn(path: string): KeyRing | undefined {
  return existsSync(path) ? parseKeyRing(readFileSync(path, "utf8"), path) : undefined;
}
