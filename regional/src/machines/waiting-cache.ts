/**
 * When a new host takes over the worker name `iad-2`, the former host's machines are "waiting": they get no traffic
 * until the new host takes over their rows. Lookups need each worker's waiting machines, so this class caches them. An
 * entry is dropped when one of those machines' apps changes, because the change may be such a takeover.
 */
import type { ChangedRow } from "@patina/base";

/**
 * How long a result is cached. A former host writes nothing more, so new waiting rows appear only while this agent is
 * catching up.
 */
const READ_AGAIN_MS = 30_000;

export class WaitingCache<Machine> {
  readonly #byWorker = new Map<string, { readonly atMs: number; readonly machines: readonly Machine[] }>();
  readonly #watchedAppsByWorker = new Map<string, ReadonlySet<string | undefined>>();

  get(worker: string, nowMs: number): readonly Machine[] | undefined {
    const cached = this.#byWorker.get(worker);
    return cached !== undefined && nowMs - cached.atMs < READ_AGAIN_MS ? cached.machines : undefined;
  }

  set(worker: string, machines: readonly Machine[], nowMs: number): void {
    this.#byWorker.set(worker, { atMs: nowMs, machines });
  }

  forgetWhenAppsChange(worker: string, apps: ReadonlySet<string>): void {
    this.#watchedAppsByWorker.set(worker, apps);
  }

  noteChangedRows(rows: readonly ChangedRow[]): void {
    for (const [worker, apps] of this.#watchedAppsByWorker)
      if (rows.some(({ appBefore }) => apps.has(appBefore))) this.forget(worker);
  }

  forget(worker: string): void {
    this.#byWorker.delete(worker);
    this.#watchedAppsByWorker.delete(worker);
  }
}
