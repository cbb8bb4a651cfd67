/**
 * A feed pushes the state of apps to other agents. This class records which apps one such subscriber wants, and which
 * version of each it has. A subscriber names each app that it wants, or subscribes to all apps ("listing"), or both.
 */
import { asAppError } from "@patina/base";
import type { PacedOutput } from "./paced-output.js";
import type { AppFormat, FeedOptions } from "./source.js";
import type { Topic } from "./topic.js";
import type { AppVersion } from "./topic-messages.js";
import type { TopicReader, Topics } from "./topics.js";
import type { Transfers } from "./transfers.js";

export interface SubscriptionContext {
  readonly options: FeedOptions;
  readonly topics: Topics;
  readonly formatOf: (wantsRows: boolean) => AppFormat;
}

export interface Subscription {
  /**
   * `records` and `rows` mean that the subscriber named the app, and wants only the endpoint columns or whole rows.
   * `listed` means that it gets the app only because it subscribes to all apps.
   */
  kind: "records" | "rows" | "listed";
  /**
   * Reads and serialises the app once for all subscribers with the same format. It is undefined until the app is first
   * sent, because handling a subscription request has to be cheap.
   */
  topic: Topic<TopicReader> | undefined;
  /** If this version `isBase`, the subscriber has kept it, and the next one can be sent as a patch. */
  deliveredVersion: AppVersion | undefined;
  /** The subscriber is waiting for a reply, even if nothing has changed. */
  mustSend: boolean;
}

/** An app of this size always keeps its topic, which measures the cost of its updates so that they can be throttled. */
const KEPT_MACHINES_MIN = 200;

export class Subscriptions {
  readonly #context: SubscriptionContext;
  readonly #subscriber: TopicReader;
  readonly #output: PacedOutput;
  /** The long messages that are being sent in pieces. */
  readonly #transfers: Transfers;
  readonly #byApp = new Map<string, Subscription>();
  /** The number of apps that the subscriber has named. */
  #namedCount = 0;

  constructor(context: SubscriptionContext, reader: TopicReader, output: PacedOutput, transfers: Transfers) {
    this.#context = context;
    this.#subscriber = reader;
    this.#output = output;
    this.#transfers = transfers;
  }

  get isListing(): boolean {
    return this.#context.topics.listers.has(this.#subscriber);
  }

  isNamed(app: string): boolean {
    const subscription = this.#byApp.get(app);
    return subscription !== undefined && subscription.kind !== "listed";
  }

  get(app: string): Subscription | undefined {
    return this.#byApp.get(app);
  }

  getOrAdd(app: string): Subscription {
    const existing = this.#byApp.get(app);
    if (existing !== undefined) return existing;
    const added: Subscription = { kind: "listed", topic: undefined, deliveredVersion: undefined, mustSend: true };
    this.#byApp.set(app, added);
    return added;
  }

  /** Subscribes to an app by name. */
  follow(app: string, kind: "records" | "rows"): void {
    const { appsMax } = this.#context.options;
    const isNewlyNamed = !this.isNamed(app);
    if (isNewlyNamed && this.#namedCount >= appsMax)
      return this.#refuse(app, `${appsMax} apps are followed on this connection`);
    const subscription = this.getOrAdd(app);
    if (isNewlyNamed) this.#adjustNamedCounts(subscription, 1);
    subscription.kind = kind;
    subscription.mustSend = true;
    this.#subscriber.mayBegin(app); // Queues the app's initial state for sending.
  }

  /** Starts or ends the subscription to all apps. */
  setListing(isListing: boolean): void {
    const { listers } = this.#context.topics;
    if (isListing === this.isListing) return;
    if (isListing) listers.add(this.#subscriber);
    else listers.delete(this.#subscriber);
    for (const [app, subscription] of this.#byApp) {
      // A subscriber to all apps always gets whole rows, so this app changes its format and has to be sent again.
      if (subscription.kind === "records") this.#subscriber.mayBegin(app);
      if (subscription.kind === "listed") this.#remove(app, subscription);
    }
  }

  /** Joins the app's topic in the subscriber's current format. Undefined if the source rejects the subscription. */
  joinTopic(app: string, subscription: Subscription): Topic<TopicReader> | undefined {
    const { options, formatOf } = this.#context;
    const { kind, topic } = subscription;
    const wantsRows = kind !== "records" || this.isListing;
    const format = formatOf(wantsRows);
    if (topic?.format.key === format.key) return topic;
    try {
      // A router has to subscribe to the app itself on this subscriber's behalf, which can throw `too-many`.
      options.source.hold?.(app, format, this.#subscriber);
      return this.#switchTopic(app, subscription, format);
    } catch (thrown) {
      this.drop(app);
      this.#refuse(app, asAppError(thrown).message);
      return undefined;
    }
  }

  /** Leaves the subscription's topic, if it has one, for the topic with this format. The app is then sent in full. */
  #switchTopic(app: string, subscription: Subscription, format: AppFormat): Topic<TopicReader> {
    const isNamed = subscription.kind !== "listed";
    this.#resetSubscriberCopy(app, subscription);
    this.#leaveTopic(subscription);
    const newTopic = this.#context.topics.join(app, format, this.#subscriber);
    if (isNamed) this.#adjustNamedCounts(subscription, -1);
    subscription.topic = newTopic;
    if (isNamed) this.#adjustNamedCounts(subscription, 1);
    subscription.mustSend = true;
    return newTopic;
  }

  /**
   * Records that the subscriber has this version. A subscription to all apps must not keep every app in memory, so a
   * small app that the subscriber has not named is then forgotten. Its next change adds it again, and sends it whole.
   */
  noteDelivered(app: string, subscription: Subscription, version: AppVersion): void {
    subscription.deliveredVersion = version;
    subscription.mustSend = false;
    const needsTopic = version.isBase || (subscription.topic?.machines ?? 0) >= KEPT_MACHINES_MIN;
    if (subscription.kind === "listed" && !needsTopic) this.#remove(app, subscription);
  }

  /** Reverses `follow`. */
  drop(app: string): void {
    const subscription = this.#byApp.get(app);
    if (subscription === undefined || subscription.kind === "listed") return;
    this.#adjustNamedCounts(subscription, -1);
    subscription.kind = "listed";
    // A subscriber to all apps still gets the app, so its base for patches or its partial message remains useful.
    const hasUsefulState = subscription.deliveredVersion?.isBase === true || this.#transfers.byApp.has(app);
    if (this.isListing && hasUsefulState) return;
    this.#remove(app, subscription);
  }

  /** Leaves all topics without telling the subscriber. */
  clear(): void {
    for (const subscription of this.#byApp.values()) {
      if (subscription.kind !== "listed") this.#adjustNamedCounts(subscription, -1);
      this.#leaveTopic(subscription);
    }
    this.#byApp.clear();
  }

  /** A subscription by name is counted both here, for the subscriber's limit, and in its current topic. */
  #adjustNamedCounts({ topic }: Subscription, by: 1 | -1): void {
    this.#namedCount += by;
    if (topic !== undefined) topic.followers += by;
  }

  #remove(app: string, subscription: Subscription): void {
    this.#resetSubscriberCopy(app, subscription);
    this.#leaveTopic(subscription);
    this.#byApp.delete(app);
  }

  /** Tells the subscriber to discard the app's partial message and its base for patches, if it has either. */
  #resetSubscriberCopy(app: string, subscription: Subscription): void {
    const hadTransfer = this.#transfers.byApp.delete(app);
    const hadBase = subscription.deliveredVersion?.isBase === true;
    if (hadTransfer || hadBase) this.#output.send(JSON.stringify({ forget: app }));
    subscription.deliveredVersion = undefined;
  }

  #leaveTopic({ topic }: Subscription): void {
    if (topic === undefined) return;
    this.#context.topics.leave(topic, this.#subscriber);
    this.#context.options.source.release?.(topic.app, topic.format, this.#subscriber);
  }

  #refuse(app: string, failure: string): void {
    this.#output.send(JSON.stringify({ app, failure }));
  }
}
