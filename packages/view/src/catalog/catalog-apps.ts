/**
 * The catalog lists the machines of all apps, for interfaces such as the Consul API. This class records which apps
 * exist, and notifies listeners of each change. It also gives each change a higher version, like Consul's index.
 */
import type { ListedMachine } from "@patina/endpoints";
import { appNamed, AppNames } from "@patina/placement";
import type { Clock } from "../clock.ts";

/** Each change replaces this record, which discards the cached list. */
interface App {
  readonly version: number;
  /** The app's machines in all regions. The first caller that needs the list stores it here. */
  cachedList?: readonly ListedMachine[];
}

export class CatalogApps {
  readonly listeners = new Set<(app: string) => void>();
  /** It is based on the wall clock in milliseconds, so it also increases across restarts. */
  latestVersion: number;
  readonly #clock: Clock;
  readonly #apps = new Map<string, App>();
  /** Finds names with capitals, such as `Shop`, by their lower-case form. */
  readonly #names = new AppNames();

  constructor(clock: Clock) {
    this.#clock = clock;
    this.latestVersion = Math.max(1, Math.floor(clock.now().wallMs));
  }

  publishChange(app: string, presence: "present" | "gone"): void {
    const isThere = presence === "present";
    this.latestVersion = Math.max(this.latestVersion + 1, Math.floor(this.#clock.now().wallMs));
    if (isThere !== this.#apps.has(app)) this.#names.set(app, isThere);
    if (isThere) this.#apps.set(app, { version: this.latestVersion });
    else this.#apps.delete(app);
    // A change to `Shop` also concerns the clients that ask for `shop`.
    for (const name of new Set([app, app.toLowerCase()])) for (const onChanged of this.listeners) onChanged(name);
  }

  get(app: string): App | undefined {
    return this.#apps.get(app);
  }

  sortedNames(): string[] {
    return [...this.#apps.keys()].sort();
  }

  /** Resolves an app's name case-insensitively. */
  resolveName(name: string): string {
    const lower = name.toLowerCase();
    return appNamed(name, this.#apps.has(lower), this.#names.spellingsOf(lower));
  }
}
