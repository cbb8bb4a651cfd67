/**
 * Tracks this region's apps whose names contain capitals or dots, so that the DNS server can find them without a
 * router.
 */
import type { Daemon } from "@patina/daemon";
import { AppNames, relatedNames, type Spellings } from "@patina/placement";
import { appNames } from "../machines/app-list.ts";
import type { AppReader } from "../machines/app-reader.ts";
import type { RegionAppStates } from "../machines/region-app-states.ts";
import { Backlog } from "@patina/view";
import { systemClock } from "@patina/view-io";

export class OwnNames {
  readonly #daemon: Daemon;
  readonly #appReader: AppReader;
  readonly #onChanged: (name: string) => void;
  readonly #names = new AppNames();
  readonly #apps = new Set<string>();
  readonly #unchecked = new Backlog({ clock: systemClock, rests: true, work: (app) => this.#updateSpellings(app) });
  #isStarted = false;

  /** `onChanged` is called with a name whose spellings have changed. */
  constructor(daemon: Daemon, appReader: AppReader, appStates: RegionAppStates, onChanged: (name: string) => void) {
    this.#daemon = daemon;
    this.#appReader = appReader;
    this.#onChanged = onChanged;
    appStates.onChanged((app) => {
      if (!this.#isStarted) return;
      if (app === undefined) this.#queueAllApps();
      else this.#queueApp(app);
    });
    daemon.onStop(() => {
      this.#isStarted = false;
      this.#unchecked.clear();
    });
  }

  /** Looks up a lower-case name. The first call starts loading the names in the background. */
  spellingsOf(lower: string): Spellings | undefined {
    if (!this.#isStarted) {
      this.#isStarted = true;
      this.#queueAllApps();
    }
    return this.#names.spellingsOf(lower);
  }

  #queueAllApps(): void {
    appNames(this.#daemon, this.#appReader).then(
      (apps) => {
        if (!this.#isStarted) return; // The agent has stopped meanwhile.
        // The apps that are already tracked are checked too, because they may have disappeared.
        for (const app of [...this.#apps, ...apps]) this.#queueApp(app);
      },
      (err: unknown) => this.#daemon.log.warn({ err }, "cannot list the apps whose names have capitals or dots"),
    );
  }

  #queueApp(app: string): void {
    // A plain name has no related names, and is not tracked.
    if (relatedNames(app).length > 0) this.#unchecked.add(app);
  }

  /** Updates the spellings if the app has appeared or disappeared since its last check. */
  #updateSpellings(app: string): void {
    const exists = this.#appReader.classOf(app) !== undefined;
    if (exists === this.#apps.has(app)) return;
    if (exists) this.#apps.add(app);
    else this.#apps.delete(app);
    this.#names.set(app, exists);
    for (const name of relatedNames(app)) this.#onChanged(name);
  }
}
