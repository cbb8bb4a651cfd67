/**
 * The interfaces between a feed and its surroundings. A feed reads the apps from a `FeedSource`, which a regional agent
 * or a router implements, and writes to each subscriber's connection through a `FeedOutput`.
 */
import type { Clock } from "../clock.ts";
import type { AgentStatus, AnyPart, AppReply, KnownPlace } from "../wire/messages.ts";
import type { Columns } from "../wire/parts.ts";

/** The format in which a subscriber receives an app. Subscribers with the same key share the serialised messages. */
export interface AppFormat {
  readonly key: string;
  /** A region to leave out, because it is the subscribing worker's own. */
  readonly without: string | undefined;
  /** The only region to send. A worker with a stale replica requests its own region in this way. */
  readonly only: string | undefined;
  /** The columns to send, or undefined for whole rows. */
  readonly columns: Columns | undefined;
  /**
   * The subscriber has sent no `columns` request, so it gets each state whole and in one line, never as a patch or in
   * pieces. A worker's `/v1/apps/:app/watch` and `/v1/catalog` (`AppStreams`) depend on this, because they convert each
   * line on its own. The worker's own catalog (`connectLocally`) uses it too, and so does any client of `/v1/link` that
   * skips the request.
   */
  readonly wantsWholeStates: boolean;
}

/** The data of an agent. */
export interface FeedSource {
  /**
   * The app's current state, or undefined while the agent is itself waiting for it. Unchanged rows should be the same
   * objects as before.
   */
  replyOf(app: string, format: AppFormat): AppReply<AnyPart> | undefined;
  /** The agent's lag and health. The field `excluded` must remain the same object until its content changes. */
  status(format: AppFormat): Omit<AgentStatus, "regions">;
  /** On a router, returns the known regions, as the same object until they change. */
  regions?(): readonly KnownPlace[];
  /** On a router, keeps the app subscribed on behalf of one subscriber until `release`. Throws `too-many`. */
  hold?(app: string, format: AppFormat, reader: object): void;
  release?(app: string, format: AppFormat, reader: object): void;
  /**
   * In a region, lists every app that may have machines. Returns undefined until the agent has caught up, at which
   * point the agent calls `changedAll`.
   */
  apps?(): Promise<Iterable<string>> | undefined;
  /**
   * True while `apps` may lack running apps. They are sent without the message that the list is whole, which follows
   * once the agent calls `changedAll`.
   */
  isListPartial?(): boolean;
  /** In a region, waits for a write to arrive. Resolves to whether the write belongs to this region. */
  wait?(token: string, withinMs: number): Promise<boolean>;
}

export interface FeedOutput {
  send(line: string): void;
  /** For a subscriber in this process, receives states as objects instead of JSON, so that both share the rows. */
  take?(reply: AppReply<AnyPart>): void;
  /** True while too much unread data is queued for the subscriber. */
  isFull(): boolean;
  /** Closes the connection, so that the subscriber starts over. */
  end(): void;
}

export interface FeedOptions {
  readonly clock: Clock;
  readonly source: FeedSource;
  /** The most apps that one subscriber may subscribe to. Further apps get a failure. */
  readonly appsMax: number;
}
