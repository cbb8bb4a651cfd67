/** Applies the rules of `lives.ts` to each listing, and saves the lives, so that a crash outlasts the registrar's restart. */
import { messageOf } from "@patina/base";
import type { DiscoveredService } from "../listing.js";
import { StateFile, type StateLocation } from "../state-file.js";
import { type JudgedContainer, shortId } from "./container.js";
import { judge, type Life, nextLife, nextReviewMs, replacedBy, type Sighting } from "./lives.js";

export class CrashWatch {
  /** When the containers should be judged again, even if no event arrives. */
  reviewAtMs = Infinity;
  readonly #file: StateFile<[string, Life][]>;
  /** By container id. */
  #lives = new Map<string, Life>();
  #seen: (Sighting & { life: Life })[] = [];
  #readProblems: string[] = [];
  #writeProblems: string[] = [];

  constructor(state: StateLocation) {
    this.#file = new StateFile(state, "containers");
    try {
      this.#lives = new Map(this.#file.read()?.filter(([, life]) => Array.isArray(life.served)));
    } catch (thrown) {
      this.#readProblems = [`earlier crashes of containers are forgotten: ${messageOf(thrown)}`];
    }
  }

  /** A broken state file is only reported, because containers can be registered without it. */
  takeProblems(): string[] {
    return [...this.#readProblems.splice(0), ...this.#writeProblems];
  }

  /** `existingIds` also has the containers that could not be inspected. */
  judgeAll(sightings: readonly Sighting[], existingIds: ReadonlySet<string>, nowMs: number): JudgedContainer[] {
    for (const id of this.#lives.keys()) if (!existingIds.has(id)) this.#lives.delete(id);
    this.#seen = sightings.map((it) => ({ ...it, life: nextLife(this.#lives.get(it.container.Id), it, nowMs) }));
    this.reviewAtMs = Math.min(...sightings.map(({ container }) => nextReviewMs(container, nowMs)));
    this.#save();
    return this.#seen.map((it) => judge(it.life, it, nowMs));
  }

  noteStarted(services: readonly DiscoveredService[], nowMs: number): void {
    const byShortId = new Map(this.#seen.map((it) => [shortId(it.container), it]));
    for (const { id, app, port } of services) {
      const seen = byShortId.get(id.replace(/-\d+$/, ""));
      if (seen === undefined || !port) continue;
      const replaced = replacedBy(seen, app, this.#seen, nowMs);
      seen.life = { ...seen.life, served: [...new Set([...seen.life.served, app])], idleSince: undefined };
      if (replaced === undefined) continue;
      replaced.life = { ...replaced.life, excusedRun: replaced.container.State.StartedAt };
      this.reviewAtMs = nowMs;
    }
    this.#save();
  }

  #save(): void {
    for (const { container, life } of this.#seen) this.#lives.set(container.Id, life);
    try {
      this.#file.write([...this.#lives].filter(([, { served }]) => served.length > 0));
      this.#writeProblems = [];
    } catch (thrown) {
      // The message may name a temporary file, and would then be logged again in each pass.
      const cause = (thrown as NodeJS.ErrnoException).code ?? messageOf(thrown);
      this.#writeProblems = [
        `cannot write ${this.#file.path} (${cause}), so a restart of the registrar forgets crashed containers: pass a writable directory with --state`,
      ];
    }
  }
}
