/** The serving end of links: sends each reader the apps that it follows, whenever they change, and nothing else. */
import { asAppError } from "@patina/base";
import { Backlog } from "../backlog.js";
import type { Clock } from "../clock.js";
import type { AgentStatus, KnownPlace, LinkRequest, Question } from "./messages.js";
import { RecentChanges } from "./recent-changes.js";

/** The data of an agent. Its texts are JSON, so that many readers can share them. */
export interface FeedSource {
  /** An `AppReply`; undefined while the agent waits for the app itself. `without` is the reader's own region. */
  replyOf(app: string, without: string | undefined): string | undefined;
  status(): Omit<AgentStatus, "regions">;
  /** At a router: the same object until the regions change. */
  regions?(): readonly KnownPlace[];
  /** At a router: keeps the app followed until the result is called. Throws `too-many`. */
  hold?(app: string): () => void;
  /** In a region: every app that may have machines. Undefined until the agent has caught up, when it calls `changedAll`. */
  apps?(): Promise<Iterable<string>> | undefined;
  /** In a region: whether the write is of this region, once it has arrived. */
  wait?(token: string, withinMs: number): Promise<boolean>;
}

export interface FeedOutput {
  send(line: string): void;
  /** True while the reader has too much to read. */
  isFull(): boolean;
  /** The reader has to start over. */
  end(): void;
}

export interface FeedOptions {
  readonly clock: Clock;
  readonly source: FeedSource;
  /** Followed apps of one reader. Further ones get a failure. */
  readonly appsMax: number;
  /** Whether equal states are left out. That keeps each app's last text, so it suits a source that keeps them anyway. */
  readonly skipsRepeats?: boolean;
}

/** A reader of all apps that has missed more starts over. */
const CHANGED_MAX = 1_000_000;

export class Feed {
  readonly #options: FeedOptions;
  readonly #readers = new Set<FeedReader>();
  /** Readers by the apps that they follow, so that a change costs nothing for the others. */
  readonly #followers: Followers;

  constructor(options: FeedOptions) {
    this.#options = options;
    this.#followers = { byApp: new Map(), ofAll: new Set(), recent: new RecentChanges(options.clock) };
  }

  open(output: FeedOutput): FeedReader {
    const reader: FeedReader = new FeedReader(this.#options, this.#followers, output, () =>
      this.#readers.delete(reader),
    );
    this.#readers.add(reader);
    return reader;
  }

  changed(app: string): void {
    this.#followers.recent.note(app);
    for (const reader of this.#followers.byApp.get(app) ?? []) reader.changed(app);
    for (const reader of this.#followers.ofAll) reader.changed(app);
  }

  changedAll(): void {
    for (const reader of this.#readers) reader.changedAll();
  }

  close(): void {
    for (const reader of this.#readers) reader.close();
  }
}

interface Followers {
  readonly byApp: Map<string, Set<FeedReader>>;
  readonly ofAll: Set<FeedReader>;
  readonly recent: RecentChanges;
}

interface Following {
  readonly release: (() => void) | undefined;
  last: string | undefined;
}

export class FeedReader {
  readonly #options: FeedOptions;
  readonly #followers: Followers;
  readonly #output: FeedOutput;
  readonly #onClosed: () => void;
  readonly #following = new Map<string, Following>();
  /** Three queues, so that neither a first question nor a change waits for the loading of all apps. */
  readonly #asked: Backlog;
  readonly #changed: Backlog;
  readonly #loading: Backlog;
  /** Counts the requests for all apps, since a list may arrive after its request was taken back. */
  #loads = 0;
  #without: string | undefined;
  #regions: readonly KnownPlace[] | undefined;
  #isClosed = false;

  constructor(options: FeedOptions, followers: Followers, output: FeedOutput, onClosed: () => void) {
    this.#options = options;
    this.#followers = followers;
    this.#output = output;
    this.#onClosed = onClosed;
    const common = { clock: options.clock, work: (app: string) => this.#push(app), isBlocked: () => output.isFull() };
    this.#asked = new Backlog(common);
    this.#changed = new Backlog({ ...common, rests: true });
    this.#loading = new Backlog({ ...common, onEmpty: () => output.send('{"whole":true}') });
  }

  handle(request: LinkRequest): void {
    if (this.#isClosed) return;
    if ("ask" in request) this.#ask(request);
    else if ("follow" in request) this.#follow(request.follow);
    else if ("drop" in request) this.#drop(request.drop);
    else if ("all" in request) this.#followAll(request.all);
    else this.#without = request.without;
  }

  changed(app: string): void {
    // A router's first word comes as a change, and must not wait for a rest.
    const isFirst = this.#options.skipsRepeats === true && this.#following.get(app)?.last === undefined;
    (isFirst ? this.#asked : this.#changed).add(app);
    if (this.#changed.size > CHANGED_MAX) this.#end();
  }

  changedAll(): void {
    for (const app of this.#following.keys()) this.#changed.add(app);
    // It may have apps that this agent no longer lists. Only a new start tells it which.
    if (this.#followers.ofAll.has(this)) this.#end();
  }

  close(): void {
    this.#isClosed = true;
    this.#followAll(false);
    for (const app of [...this.#following.keys()]) this.#drop(app);
    for (const backlog of [this.#asked, this.#changed]) backlog.clear();
    this.#onClosed();
  }

  #end(): void {
    this.close();
    this.#output.end();
  }

  #follow(app: string): void {
    const { appsMax, source } = this.#options;
    this.#drop(app);
    if (this.#following.size >= appsMax) return this.#refuse(app, `${appsMax} apps are followed on this connection`);
    try {
      this.#following.set(app, { release: source.hold?.(app), last: undefined });
    } catch (thrown) {
      return this.#refuse(app, asAppError(thrown).message);
    }
    const { byApp } = this.#followers;
    byApp.set(app, (byApp.get(app) ?? new Set<FeedReader>()).add(this));
    this.#asked.add(app);
  }

  #refuse(app: string, failure: string): void {
    this.#output.send(JSON.stringify({ app, failure }));
  }

  #drop(app: string): void {
    const { byApp } = this.#followers;
    this.#following.get(app)?.release?.();
    this.#following.delete(app);
    this.#asked.delete(app);
    if (byApp.get(app)?.delete(this) === true && byApp.get(app)?.size === 0) byApp.delete(app);
  }

  #followAll(isAll: boolean): void {
    const load = ++this.#loads;
    this.#loading.clear();
    this.#followers.ofAll.delete(this);
    if (!isAll) return;
    this.#followers.ofAll.add(this);
    const onListed = (apps: Iterable<string>): void => {
      if (load !== this.#loads) return;
      for (const app of apps) this.#loading.add(app);
      if (this.#loading.size === 0) this.#output.send('{"whole":true}');
    };
    this.#options.source.apps?.()?.then(onListed, () => (load === this.#loads ? this.#end() : undefined));
  }

  #push(app: string): void {
    const { source, skipsRepeats = false } = this.#options;
    const following = this.#following.get(app);
    if (following === undefined && !this.#followers.ofAll.has(this)) return;
    const line = source.replyOf(app, this.#without);
    if (line === undefined || line === following?.last) return;
    if (skipsRepeats && following !== undefined) following.last = line;
    this.#output.send(line);
  }

  #ask(question: Question): void {
    const { wait, wait_ms: withinMs = 0 } = question;
    const waiting = wait === undefined ? undefined : this.#options.source.wait?.(wait, withinMs);
    if (waiting === undefined) return this.#answer(question, {});
    waiting.then(
      (waited) => this.#answer(question, { waited }),
      (thrown: unknown) => this.#answer({ ask: question.ask }, { failure: asAppError(thrown).message }),
    );
  }

  #answer({ ask, apps = [], recent }: Question, more: { readonly waited?: boolean; readonly failure?: string }): void {
    if (this.#isClosed) return;
    // A reader that asks and does not read would fill this agent's memory. It gets no answer, and turns to another agent.
    if (this.#output.isFull()) return;
    const { source } = this.#options;
    const unfollowed = apps.filter((app) => !this.#following.has(app));
    for (const app of apps) {
      if (!this.#following.has(app)) continue;
      const wasWaiting = [this.#asked.delete(app), this.#changed.delete(app)].includes(true);
      if (wasWaiting) this.#push(app);
    }
    const status = source.status();
    const regions = source.regions?.();
    const news = regions === this.#regions ? {} : { regions };
    this.#regions = regions;
    const lagMs = Math.ceil(status.lag_ms + this.#changed.lagMs);
    const hints = recent === true ? { recent: this.#followers.recent.apps() } : {};
    const head = JSON.stringify({ answered: ask, ...status, lag_ms: lagMs, ...news, ...hints, ...more });
    const replies = unfollowed.flatMap((app) => source.replyOf(app, this.#without) ?? []);
    this.#output.send(replies.length === 0 ? head : `${head.slice(0, -1)},"apps":[${replies.join()}]}`);
  }
}
