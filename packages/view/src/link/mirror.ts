/**
 * The followed apps of one link, as its agent has sent them. When the link moves to another agent, they stay with their age until that
 * agent has sent them again.
 */
import type { AppReply, LinkRequest } from "./messages.js";

export interface Held<Part> {
  /** Undefined until the first word. */
  part: Part | undefined;
  /** Why the agent cannot tell the app's state. `part` is then an earlier one. */
  failure: string | undefined;
  /** When `part` was last known to be current; undefined while the present agent keeps it current. */
  staleSinceMs: number | undefined;
  /** When it was asked for, or when its last part arrived. */
  atMs: number;
  /** False for an app that is only here because all are followed. */
  isFollowed: boolean;
}

export interface Before<Part> {
  readonly part: Part;
  /** Since it was last known to be current, and since it arrived. */
  readonly ageMs: number;
  readonly heldMs: number;
  readonly isOfSameAgent: boolean;
}

export interface MirrorOptions<Part> {
  readonly resumingMax: number;
  /** Its machines. A part that is undefined here is not worth keeping for `all`. */
  readonly sizeOf: (part: Part) => number | undefined;
  /** Combines a new part with the one before. By default it replaces that. */
  readonly merge?: (next: Part, before: Before<Part>) => Part;
}

export class Mirror<Part> {
  readonly #options: MirrorOptions<Part>;
  readonly #held = new Map<string, Held<Part>>();
  readonly #listeners = new Set<(app: string) => void>();
  #send: ((request: LinkRequest) => void) | undefined;
  /** Followed apps that the present agent has not been told of, and those that it has not sent yet. */
  #unsent: string[] = [];
  readonly #resuming = new Set<string>();
  /** When the apps that the present agent has not sent yet were last known to be current. */
  #leftAtMs: number | undefined;
  #isAll = false;
  /** The present agent has sent every change up to this time. */
  currentAtMs = -Infinity;
  machines = 0;
  /** Every app has arrived once, since all are followed. */
  isWhole = false;

  constructor(options: MirrorOptions<Part>) {
    this.#options = options;
  }

  get isInUse(): boolean {
    return this.#isAll || this.#held.size > 0;
  }

  /** Some apps still wait to be requested from the present agent. */
  get isResuming(): boolean {
    return this.#unsent.length > 0;
  }

  /** Like `currentAtMs`, but also true for the apps that have not arrived again since the link changed its agent. */
  get allCurrentAtMs(): number {
    return this.#leftAtMs ?? this.currentAtMs;
  }

  get(app: string): Readonly<Held<Part>> | undefined {
    return this.#held.get(app);
  }

  apps(): Iterable<string> {
    return this.#held.keys();
  }

  /** An upper bound. */
  ageMs({ staleSinceMs }: Readonly<Held<Part>>, nowMs: number): number {
    return Math.max(1, Math.ceil(nowMs - (staleSinceMs ?? this.currentAtMs)));
  }

  onChanged(listener: (app: string) => void): void {
    this.#listeners.add(listener);
  }

  tell(app: string): void {
    for (const listener of this.#listeners) listener(app);
  }

  /** `kept` is a part from an earlier process. */
  follow(app: string, nowMs: number, kept?: Pick<Held<Part>, "part" | "staleSinceMs" | "atMs">): void {
    const held = this.#held.get(app) ?? this.#add(app, nowMs);
    if (held.isFollowed) return;
    held.isFollowed = true;
    if (kept !== undefined) this.#put(Object.assign(held, { ...kept, part: undefined }), kept.part);
    this.#send?.({ follow: app });
  }

  drop(app: string): void {
    const held = this.#held.get(app);
    if (held?.isFollowed !== true) return;
    held.isFollowed = false;
    this.#send?.({ drop: app });
    this.#forgetUnlessWanted(app, held);
    if (this.#resuming.delete(app)) this.#resume();
  }

  followAll(isAll: boolean): void {
    if (isAll === this.#isAll) return;
    [this.#isAll, this.isWhole] = [isAll, false];
    this.#send?.({ all: isAll });
    for (const [app, held] of this.#held) this.#forgetUnlessWanted(app, held);
  }

  /** An agent takes over. */
  attach(send: (request: LinkRequest) => void): void {
    this.#send = send;
    this.#unsent = [...this.#held].flatMap(([app, { isFollowed }]) => (isFollowed ? [app] : []));
    this.#resume();
    if (this.#isAll) send({ all: true });
  }

  /** Requests these apps ahead of their turn, if they have not arrived from the present agent. */
  hurry(apps: readonly string[]): void {
    for (const app of apps) {
      const held = this.#held.get(app);
      const isWaiting = held?.isFollowed === true && held.staleSinceMs !== undefined && held.failure === undefined;
      if (isWaiting && !this.#resuming.has(app)) this.#request(app);
    }
  }

  detach(): void {
    this.#leftAtMs ??= this.currentAtMs;
    this.#send = undefined;
    this.#unsent = [];
    this.#resuming.clear();
    for (const held of this.#held.values()) if (held.part !== undefined) held.staleSinceMs ??= this.currentAtMs;
  }

  take({ app, part, failure }: AppReply<Part>, nowMs: number): void {
    if (this.#resuming.delete(app)) this.#resume();
    const held = this.#held.get(app) ?? (this.#isAll ? this.#add(app, nowMs) : undefined);
    if (held === undefined) return; // It was dropped meanwhile.
    if (part === undefined) {
      held.failure = failure ?? "its agent sent no state";
      if (held.part !== undefined) held.staleSinceMs ??= this.currentAtMs;
    } else {
      const ages = { ageMs: this.ageMs(held, nowMs), heldMs: nowMs - held.atMs };
      const before = held.part && { part: held.part, ...ages, isOfSameAgent: held.staleSinceMs === undefined };
      this.#put(held, (before && this.#options.merge?.(part, before)) ?? part);
      [held.failure, held.staleSinceMs, held.atMs] = [undefined, undefined, nowMs];
    }
    this.#forgetUnlessWanted(app, held);
    this.tell(app);
  }

  /** The agent has sent all its apps, so the others are gone. */
  takeWhole(): void {
    if (!this.#isAll) return;
    this.isWhole = true;
    for (const [app, held] of this.#held) {
      if (held.isFollowed || held.staleSinceMs === undefined || held.failure !== undefined) continue;
      this.#put(held, undefined);
      this.#held.delete(app);
      this.tell(app);
    }
  }

  #add(app: string, nowMs: number): Held<Part> {
    const held = { part: undefined, failure: undefined, staleSinceMs: undefined, atMs: nowMs, isFollowed: false };
    this.#held.set(app, held);
    return held;
  }

  #put(held: Held<Part>, part: Part | undefined): void {
    this.machines += (this.#sizeOf(part) ?? 0) - (this.#sizeOf(held.part) ?? 0);
    held.part = part;
  }

  #sizeOf(part: Part | undefined): number | undefined {
    return part === undefined ? undefined : this.#options.sizeOf(part);
  }

  #forgetUnlessWanted(app: string, held: Held<Part>): void {
    if (held.isFollowed || (this.#isAll && this.#sizeOf(held.part) !== undefined)) return;
    this.#put(held, undefined);
    this.#held.delete(app);
  }

  #resume(): void {
    while (this.#resuming.size < this.#options.resumingMax) {
      const app = this.#unsent.pop();
      if (app === undefined) break;
      if (this.#held.get(app)?.isFollowed === true) this.#request(app);
    }
    if (this.#resuming.size === 0) this.#leftAtMs = undefined;
  }

  #request(app: string): void {
    this.#resuming.add(app);
    this.#send?.({ follow: app });
  }
}
