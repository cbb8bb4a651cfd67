/** The files in which the registrar remembers things over a restart. Only their owner reads them: the headers of checks may have tokens. */
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { AppError, messageOf } from "@patina/base";
import { removeDurably, writeSecret } from "@patina/system";

const KINDS = ["registered", "additions", "reports", "files", "follows"] as const;

export class StateFile<T> {
  readonly path: string;
  #written: string | undefined;

  constructor({ dir, worker }: StatePlace, kind: (typeof KINDS)[number]) {
    this.path = join(dir, `${kind}-${encodeURIComponent(worker)}.json`);
  }

  /** Undefined if there is no file. Throws `config-invalid`. */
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

export interface StatePlace {
  readonly dir: string;
  readonly worker: string;
}

export function forgetState(place: StatePlace, kinds: readonly (typeof KINDS)[number][] = KINDS): void {
  for (const kind of kinds) removeDurably(new StateFile(place, kind).path);
}
