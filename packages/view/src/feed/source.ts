/** What a feed needs of its agent, and of a reader's connection. */
import type { Clock } from "../clock.js";
import type { AgentStatus, AnyPart, AppReply, KnownPlace } from "../wire/messages.js";
import type { Columns } from "../wire/parts.js";

/** The form in which a reader gets an app. Readers with the same key share every text. */
export interface Wish {
  readonly key: string;
  /** The reader's own region. */
  readonly without: string | undefined;
  /** The same for a stale reader, which wants no other. */
  readonly only: string | undefined;
  /** Undefined for whole rows. */
  readonly columns: Columns | undefined;
  /** A reader of 0.2.0, which takes only whole states, each in one line. */
  readonly isLegacy: boolean;
}

/** The data of an agent. */
export interface FeedSource {
  /** Undefined while the agent waits for the app itself. Rows that have not changed should be the same objects as before. */
  replyOf(app: string, wish: Wish): AppReply<AnyPart> | undefined;
  /** Its `excluded` is the same object until that changes. */
  status(wish: Wish): Omit<AgentStatus, "regions">;
  /** At a router: the same object until the regions change. */
  regions?(): readonly KnownPlace[];
  /** At a router: keeps the app followed for one reader until `release`. Throws `too-many`. */
  hold?(app: string, wish: Wish, reader: object): void;
  release?(app: string, wish: Wish, reader: object): void;
  /** In a region: every app that may have machines. Undefined until the agent has caught up, when it calls `changedAll`. */
  apps?(): Promise<Iterable<string>> | undefined;
  /** In a region: whether the write is of this region, once it has arrived. */
  wait?(token: string, withinMs: number): Promise<boolean>;
}

export interface FeedOutput {
  send(line: string): void;
  /** For a reader in this process: takes states instead of their texts, and so shares their rows. */
  take?(reply: AppReply<AnyPart>): void;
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
}
