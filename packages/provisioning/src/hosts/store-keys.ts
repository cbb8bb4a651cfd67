/**
 * The key files in a fleet's directory. `fleet.json` does not name them, since commands of earlier releases drop the keys that they do
 * not know when they rewrite it.
 *
 *   checkpoint-key.json             that of the present store, if it is signed or encrypted
 *   checkpoint-key.for-<id>.json    that of a store to which a move has begun; the id is a hash of its URL
 *   former-checkpoint-<id>.json     those of former stores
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

  /** Throws `config-invalid` for a damaged file. */
  present(): KeyRing | undefined {
    return ringIn(this.path);
  }

  prepared(store: string): KeyRing | undefined {
    return ringIn(this.pathFor(store));
  }

  /** Call it before anything is sealed with the key, so that an interruption cannot lose it. */
  prepare(store: string, ring: KeyRing): void {
    writeSecret(this.pathFor(store), textOfKeyRing(ring));
  }

  /** Makes the key that was prepared for this store the present one, if there is one. */
  adopt(store: string): void {
    const [before, next] = [this.present(), this.prepared(store)];
    if (next === undefined) return;
    if (before !== undefined && before.names !== next.names)
      writeSecret(join(this.#dir, `former-${keyFileNameOf(before)}`), textOfKeyRing(before));
    moveDurably(this.pathFor(store), this.path);
  }

  pathFor(store: string): string {
    return join(this.#dir, `checkpoint-key.for-${createHash("sha256").update(store).digest("hex").slice(0, 16)}.json`);
  }
}

function ringIn(path: string): KeyRing | undefined {
  return existsSync(path) ? parseKeyRing(readFileSync(path, "utf8"), path) : undefined;
}
