/**
 * The JSON files in which the registrar keeps its state across restarts, in the directory given by `--state`. Only
 * their owner may read them, because the headers of health checks can contain tokens. There is one file of each kind:
 *
 * - `registered`: the services that were registered through the Consul API.
 * - `additions`: the separate checks and maintenance modes from that API.
 * - `reports`: the last update of each TTL check.
 * - `files`: the last valid content of each service file.
 * - `follows`: a marker that the registrar is mirroring a real Consul agent.
 * - `containers`: what the registrar has seen of each container, for an hour beyond its removal.
 */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { AppError, messageOf } from "@patina/base";
import { removeDurably, writeSecret } from "@patina/system";

const KINDS = ["registered", "additions", "reports", "files", "follows", "containers"] as const;

export class StateFile<T> {
  readonly path: string;
  /** The file's content when it was last read or written, so that an unchanged value is not written again. */
  #written: string | undefined;

  constructor({ dir, worker }: StateLocation, kind: (typeof KINDS)[number]) {
    this.path = join(dir, `${kind}-${encodeURIComponent(worker)}.json`);
  }

  /** Returns undefined if the file does not exist. Throws `config-invalid` if it cannot be read or parsed. */
  read(): T | undefined {
    try {
      this.#written = existsSync(this.path) ? readFileSync(this.path, "utf8") : undefined;
      return this.#written === undefined ? undefined : (JSON.parse(this.#written) as T);
    } catch (cause) {
      throw new AppError("config-invalid", `${this.path}: ${messageOf(cause)}`, {
        cause,
        hint: "Delete it, and let the services register again.",
      });
    }
  }

  write(value: T): void {
    const text = JSON.stringify(value);
    if (text !== this.#written) writeSecret(this.path, text);
    this.#written = text;
  }
}

export interface StateLocation {
  readonly dir: string;
  readonly worker: string;
}

export function forgetState(place: StateLocation, kinds: readonly (typeof KINDS)[number][] = KINDS): void {
  for (const kind of kinds) removeDurably(new StateFile(place, kind).path);
}
