/** One app that the view follows for one need: its present `Seen`, and who waits for its changes. */
import { withEndpoints } from "@patina/placement";
import { type Composed, type Keeper, type Need, Seen, type ViewSource } from "./seen.js";
import { machineCount } from "./wire/parts.js";

/** Comparing two states of a smaller app takes longer than formatting it again. */
const RENEWED_MACHINES_MIN = 32;

export class Entry implements Keeper {
  readonly app: string;
  readonly need: Need;
  askedMs: number;
  /** An entry with listeners is never dropped. */
  listeners: Set<() => void> | undefined;
  isKnown = false;
  /** Undefined once the app has changed. */
  seen: Seen | undefined;
  /** The state before that change, if it may turn out to be the same. */
  #outdated: Seen | undefined;
  #regions: ViewSource["regions"] | undefined;
  /** It has had an answer. From then on, an app with endpoints no longer waits for a further region. */
  #hasSettled = false;
  readonly #refresh: (entry: Entry) => void;

  /** `refresh` has to call `compose`. */
  constructor(app: string, need: Need, nowMs: number, refresh: (entry: Entry) => void) {
    this.app = app;
    this.need = need;
    this.askedMs = nowMs;
    this.#refresh = refresh;
  }

  isPresent(seen: Seen, nowMs: number): boolean {
    this.askedMs = nowMs;
    if (this.#outdated === seen) this.#refresh(this);
    return this.seen === seen && nowMs < seen.expiresAtMs;
  }

  compose(source: ViewSource, nowMs: number): Seen {
    const composed = source.compose(this.app, this.need);
    // Texts also depend on where the regions lie.
    const outdated = this.#regions === source.regions ? this.#outdated : undefined;
    this.#regions = source.regions;
    const isServing = ({ placement }: Composed): boolean =>
      this.#hasSettled && (withEndpoints(placement, source.rules).endpoints?.length ?? 0) > 0;
    const present = composed.isPending && isServing(composed) ? { ...composed, isPending: false } : composed;
    this.#outdated = undefined;
    this.#hasSettled ||= !present.isPending;
    this.seen =
      outdated?.renew(present, source.columns) === true ? outdated : new Seen(present, this, source.rules, nowMs);
    return this.seen;
  }

  outdate(): void {
    const { seen } = this;
    if (seen === undefined) return;
    this.seen = undefined;
    if (this.need !== "rows" && machineCount(seen.placement) >= RENEWED_MACHINES_MIN) this.#outdated = seen;
    for (const listener of this.listeners ?? []) listener();
  }

  end(): void {
    [this.seen, this.#outdated] = [undefined, undefined];
  }
}
