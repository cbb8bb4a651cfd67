/**
 * If an app exceeds the size limits, lookups omit its rows' long values, or even some machines. This class remembers
 * such apps for the finding (health warning) `oversized-apps`. An app that may fit by now is read again from time to
 * time, so that the finding clears even if no client requests the app any more.
 */

/** The most apps that the finding `oversized-apps` lists by name. */
const NAMED_MAX = 5;
/** Oversized apps are rechecked only every 15 seconds, because reading them is slow. */
const RECHECK_EVERY_TICKS = 15;

export class OversizedApps {
  /** For each oversized app, a description of what its responses omit. */
  readonly #omissions = new Map<string, string>();
  readonly #toRecheck = new Set<string>();
  #ticks = 0;

  /** Records the outcome of reading an app. */
  record(app: string, leftOut: number, isShortened: boolean): void {
    if (leftOut > 0) this.#omissions.set(app, `${leftOut} machines are left out`);
    else if (isShortened) this.#omissions.set(app, "its rows lack their long values");
    else this.forget(app);
  }

  forget(app: string): void {
    this.#omissions.delete(app);
  }

  noteChanged(apps: Iterable<string>): void {
    if (this.#omissions.size === 0) return;
    for (const app of apps) if (this.#omissions.has(app)) this.scheduleRecheck(app);
  }

  scheduleRecheck(app: string): void {
    this.#toRecheck.add(app);
  }

  /** Call it every second. `readAgain` must report its outcome through `record` or `forget`. */
  tick(readAgain: (app: string) => void): void {
    this.#ticks++;
    if (this.#ticks % RECHECK_EVERY_TICKS !== 0) return;
    for (const app of this.#toRecheck) readAgain(app);
    this.#toRecheck.clear();
  }

  /** Undefined if all apps fit. */
  get findingText(): string | undefined {
    const named = [...this.#omissions].slice(0, NAMED_MAX).map(([app, omission]) => `${app} (${omission})`);
    if (named.length === 0) return undefined;
    const unnamedCount = this.#omissions.size - named.length;
    const more = unnamedCount > 0 ? ` and ${unnamedCount} more` : "";
    return `these apps are too large, so their answers are incomplete: ${named.join(", ")}${more}. Split them, or keep large values elsewhere`;
  }
}
