/**
 * Another agent's subscription to one app. It records which version of the app the subscriber has, and belongs to a
 * topic, which reads and serialises the app once for all subscribers that want the same format.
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
  /** Queues updates for the subscriber, and represents it in topics. */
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
  /** Undefined until the app is first sent, because handling a subscription request has to be cheap. */
  topic: Topic<TopicReader> | undefined;
  /** If this version `isBase`, the subscriber has kept it, and the next one can be sent as a patch. */
  deliveredVersion: AppVersion | undefined;
  /** The subscriber is waiting for a reply, even if nothing has changed. */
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

  /** The subscriber holds data on which later messages build: a version to patch, or the first pieces of a message. */
  get hasCopyAtSubscriber(): boolean {
    return this.deliveredVersion?.isBase === true || this.#context.transfers.byApp.has(this.#app);
  }

  /** Leaves the present topic, if there is one, for the topic with this format. The app is then sent in full. */
  switchTopic(format: AppFormat): Topic<TopicReader> {
    const { isNamed } = this;
    this.reset();
    const newTopic = this.#context.topics.join(this.#app, format, this.#context.outbox);
    // Each topic counts the subscribers that asked by name. `reset` does not clear `this.topic`, so the first call
    // lowers the old topic's count, and the second raises the new topic's.
    if (isNamed) this.adjustTopicNamedCount(-1);
    this.topic = newTopic;
    if (isNamed) this.adjustTopicNamedCount(1);
    this.mustSend = true;
    return newTopic;
  }

  /** A topic uses patches only for apps above a certain size. That size is lower if any subscriber asked by name. */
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
    // If this agent is a router, it has been fetching the app for this subscriber, and can now stop.
    options.source.release?.(topic.app, topic.format, outbox);
  }
}
