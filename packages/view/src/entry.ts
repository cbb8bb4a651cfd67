/** One app that the view follows for one need: its present `Seen`, and who waits for its changes. */
import { callerList } from "@patina/placement";
import { type Composed, type Keeper, type Need, Seen, type ViewSource } from "./seen.js";
import { machineCount } from "./wire/parts.js";

/** Comparing two states of a smaller app takes longer than formatting it again. */
const RENEWED_MACHINES_MIN = 32;

/**
 * Judging and formatting a large app takes so long that callers who poll it could take all of an agent's time. So they get one state for
 * this long for each machine, with its true age. That is a quarter of a second at 10,000.
 */
const POLLED = { machinesMin: 1000, msEach: 0.025, msMax: 500 };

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
  #polled: { readonly seen: Seen; readonly untilMs: number } | undefined;
  #regions: ViewSource["regions"] | undefined;
  /** It has had an answer. From then on, an app with endpoints no longer waits for a further region. */
  #hasSettled = false;
  #dependents: Keeper["dependents"] | undefined;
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
    if (this.resting(nowMs) === seen) return true;
    return seen.recheck(nowMs);
  }

  tryToRenew(seen: Seen): void {
    if (this.#outdated === seen) this.#refresh(this);
  }

  get dependents(): Keeper["dependents"] {
    return (this.#dependents ??= new Set());
  }

  /** The state that callers who poll still get, whatever has changed since. */
  resting(nowMs: number): Seen | undefined {
    if (this.#polled !== undefined && nowMs >= this.#polled.untilMs) this.#polled = undefined;
    return this.#polled?.seen;
  }

  notePolled(seen: Seen, nowMs: number): void {
    const machines = machineCount(seen.placement);
    if (machines < POLLED.machinesMin || seen.isPending || this.need === "rows" || seen !== this.seen) return;
    this.#polled = {
      seen,
      untilMs: Math.min(seen.expiresAtMs, nowMs + Math.min(POLLED.msMax, machines * POLLED.msEach)),
    };
  }

  compose(source: ViewSource, nowMs: number): Seen {
    const composed = source.compose(this.app, this.need);
    // Texts also depend on where the regions lie.
    const outdated = this.#regions === source.regions ? this.#outdated : undefined;
    this.#regions = source.regions;
    const isServing = (known: Composed): boolean =>
      this.#hasSettled && (callerList(known, {}, { rules: source.rules }).endpoints?.length ?? 0) > 0;
    const present = composed.isPending && isServing(composed) ? { ...composed, isPending: false } : composed;
    this.#outdated = undefined;
    this.#hasSettled ||= !present.isPending;
    this.seen =
      outdated?.renew(present, source.columns) === true ? outdated : new Seen(present, this, source.rules, nowMs);
    return this.seen;
  }

  outdate(nowMs: number): void {
    const { seen } = this;
    if (seen === undefined) return;
    if (seen === this.#polled?.seen) seen.beginAgeing(nowMs);
    this.seen = undefined;
    if (this.need !== "rows" && machineCount(seen.placement) >= RENEWED_MACHINES_MIN) this.#outdated = seen;
    for (const listener of this.listeners ?? []) listener();
    for (const dependent of this.#dependents ?? []) dependent(false);
  }

  end(): void {
    [this.seen, this.#outdated, this.#polled] = [undefined, undefined, undefined];
    for (const dependent of this.#dependents ?? []) dependent(true);
  }
}
