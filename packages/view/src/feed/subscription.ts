/**
 * Another agent's subscription to one app. The subscriber first gets the app's whole state, and after that usually only
 * patches, so this class records which version of the app the subscriber has.
 *
 * The messages come from a "topic", which serialises the app once for all subscribers that want the same format. If the
 * subscriber changes its format, for example from endpoint columns to whole rows, the subscription switches topics.
 */
import type { PacedOutput } from "./paced-output.js";
import type { AppFormat, FeedOptions } from "./source.js";
import type { Topic } from "./topic.js";
import type { AppVersion } from "./topic-messages.js";
import type { TopicReader, Topics } from "./topics.js";
import type { Transfers } from "./transfers.js";

/** What all subscriptions of one subscriber share. */
export interface SubscriberContext {
  readonly options: FeedOptions;
  readonly topics: Topics;
  /** The subscriber's send queue, which topics notify of changes. */
  readonly outbox: TopicReader;
  readonly output: PacedOutput;
  /** The long messages that are being sent in pieces. */
  readonly transfers: Transfers;
}

export class Subscription {
  /**
   * - `records`: the subscriber has asked for this app by name, and wants only the endpoint columns.
   * - `rows`: it has asked by name, and wants whole rows.
   * - `unnamed`: it gets the app only because it subscribes to all apps.
   */
  kind: "records" | "rows" | "unnamed" = "unnamed";
  /** The topic that was joined last. Joining waits until the app is first sent, so that subscribing stays cheap. */
  topic: Topic<TopicReader> | undefined;
  /** The version that was sent last. If it has `isBase`, the subscriber has stored it, and can apply a patch to it. */
  deliveredVersion: AppVersion | undefined;
  /** True while the subscriber is waiting for a reply. The app must then be sent even if it is unchanged. */
  mustSend = true;
  readonly #app: string;
  readonly #context: SubscriberContext;

  constructor(app: string, context: SubscriberContext) {
    this.#app = app;
    this.#context = context;
  }

  get isNamed(): boolean {
    return this.kind !== "unnamed";
  }

  /** Whether the subscriber holds a version that can be patched, or the first pieces of a long message. */
  get hasCopyAtSubscriber(): boolean {
    return this.deliveredVersion?.isBase === true || this.#context.transfers.byApp.has(this.#app);
  }

  /** Leaves the old topic, and joins the topic for this format. The next message then has the app's whole state. */
  switchTopic(format: AppFormat): Topic<TopicReader> {
    const { isNamed } = this;
    this.reset();
    const newTopic = this.#context.topics.join(this.#app, format, this.#context.outbox);
    // Move this subscription from the old topic's count to the new topic's. `this.topic` is still the old topic here.
    if (isNamed) this.adjustTopicNamedCount(-1);
    this.topic = newTopic;
    if (isNamed) this.adjustTopicNamedCount(1);
    this.mustSend = true;
    return newTopic;
  }

  /** If any subscribers have asked for the app by name (`followers`), the topic patches even a fairly small app. */
  adjustTopicNamedCount(by: 1 | -1): void {
    if (this.topic !== undefined) this.topic.followers += by;
  }

  /** Tells the subscriber to discard its copy, if it has one, and leaves the topic. */
  reset(): void {
    const hadPartialMessage = this.#context.transfers.byApp.delete(this.#app);
    const hadVersionToPatch = this.deliveredVersion?.isBase === true;
    if (hadPartialMessage || hadVersionToPatch) this.#context.output.send(JSON.stringify({ forget: this.#app }));
    this.deliveredVersion = undefined;
    this.leaveTopic();
  }

  /** Stops the topic's updates. It changes neither `this.topic` nor the count of `followers`. */
  leaveTopic(): void {
    const { topic } = this;
    if (topic === undefined) return;
    const { topics, options, outbox } = this.#context;
    topics.leave(topic, outbox);
    // If this agent is a router, it has been fetching the app from the regions for this subscriber, and can now stop.
    options.source.release?.(topic.app, topic.format, outbox);
  }
}
