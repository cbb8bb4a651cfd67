/**
 * Records the apps that one other agent (the subscriber) wants to have pushed to it. There are two ways to subscribe,
 * and a subscriber may use both at once:
 *
 * - By name, as when a client has looked up `shop`. This "named" subscription lasts until the subscriber drops it.
 * - To all apps, which makes the subscriber one of the `listers`. Each app then gets an "unnamed" subscription when it
 *   has to be sent. To save memory, a small app's subscription is removed again after the delivery, unless the app's
 *   next update will be sent as a patch.
 */
import { asAppError } from "@patina/base";
import type { PacedOutput } from "./paced-output.js";
import type { AppFormat, FeedOptions } from "./source.js";
import { type SubscriberContext, Subscription } from "./subscription.js";
import type { Topic } from "./topic.js";
import type { AppVersion } from "./topic-messages.js";
import type { TopicReader, Topics } from "./topics.js";
import type { Transfers } from "./transfers.js";

export interface SubscriptionContext {
  readonly options: FeedOptions;
  /** A topic reads and serialises one app once, for all subscribers that want the same format. */
  readonly topics: Topics;
  readonly formatOf: (wantsRows: boolean) => AppFormat;
}

/** An app of this size keeps even an unnamed subscription, so that its topic can time its updates for throttling. */
const KEPT_MACHINES_MIN = 200;

export class Subscriptions {
  readonly #context: SubscriptionContext;
  /** The ways to reach the subscriber: `output` sends a message at once, and `outbox` queues an app for sending. */
  readonly #subscriber: SubscriberContext;
  readonly #byApp = new Map<string, Subscription>();
  /** The number of apps that the subscriber has named. */
  #namedCount = 0;

  constructor(context: SubscriptionContext, outbox: TopicReader, output: PacedOutput, transfers: Transfers) {
    this.#context = context;
    this.#subscriber = { options: context.options, topics: context.topics, outbox, output, transfers };
  }

  get wantsAllApps(): boolean {
    return this.#context.topics.listers.has(this.#subscriber.outbox);
  }

  isNamed(app: string): boolean {
    return this.#byApp.get(app)?.isNamed === true;
  }

  get(app: string): Subscription | undefined {
    return this.#byApp.get(app);
  }

  /** Returns the app's subscription. A new subscription starts as `unnamed`: the app was not requested by name. */
  getOrAdd(app: string): Subscription {
    const existing = this.#byApp.get(app);
    if (existing !== undefined) return existing;
    const added = new Subscription(app, this.#subscriber);
    this.#byApp.set(app, added);
    return added;
  }

  /** Subscribes to an app by name: to its whole `rows`, or to short `records` with only the endpoint columns. */
  follow(app: string, kind: "records" | "rows"): void {
    const { appsMax } = this.#context.options;
    const isNewlyNamed = !this.isNamed(app);
    if (isNewlyNamed && this.#namedCount >= appsMax)
      return this.#refuse(app, `${appsMax} apps are followed on this connection`);
    const subscription = this.getOrAdd(app);
    if (isNewlyNamed) this.#adjustNamedCounts(subscription, 1);
    subscription.kind = kind;
    subscription.mustSend = true; // The subscriber expects a reply, even if the app has not changed.
    this.#subscriber.outbox.queueInitialState(app);
  }

  /** Ends the subscription by name. */
  drop(app: string): void {
    const subscription = this.#byApp.get(app);
    if (subscription?.isNamed !== true) return;
    this.#adjustNamedCounts(subscription, -1);
    subscription.kind = "unnamed";
    // A subscriber to all apps still gets this app. If it holds a copy, keep the subscription so that patches continue.
    if (this.wantsAllApps && subscription.hasCopyAtSubscriber) return;
    this.#remove(app, subscription);
  }

  setWantsAllApps(wantsAllApps: boolean): void {
    const { listers } = this.#context.topics;
    if (wantsAllApps === this.wantsAllApps) return;
    if (wantsAllApps) listers.add(this.#subscriber.outbox);
    else listers.delete(this.#subscriber.outbox);
    for (const [app, subscription] of this.#byApp) {
      // A `records` subscription gets whole rows while the subscriber wants all apps. Its format has therefore just
      // changed, and the app must be sent again.
      if (subscription.kind === "records") this.#subscriber.outbox.queueInitialState(app);
      if (!subscription.isNamed) this.#remove(app, subscription);
    }
  }

  /**
   * Joins and returns the app's topic for the format that the subscriber now needs. If this agent cannot supply the
   * app, it sends the subscriber a failure, and returns undefined.
   */
  joinTopic(app: string, subscription: Subscription): Topic<TopicReader> | undefined {
    const { options, formatOf } = this.#context;
    const { kind, topic } = subscription;
    const wantsRows = kind !== "records" || this.wantsAllApps;
    const format = formatOf(wantsRows);
    if (topic?.format.key === format.key) return topic;
    try {
      // If this agent is a router, `hold` subscribes to the app in its regions. That can throw `too-many`.
      options.source.hold?.(app, format, this.#subscriber.outbox);
      return subscription.switchTopic(format);
    } catch (thrown) {
      this.drop(app);
      this.#refuse(app, asAppError(thrown).message);
      return undefined;
    }
  }

  /** Records that the subscriber has this version. Removes an unnamed subscription that is no longer needed. */
  noteDelivered(app: string, subscription: Subscription, version: AppVersion): void {
    subscription.deliveredVersion = version;
    subscription.mustSend = false;
    const willBePatched = version.isBase; // The subscriber keeps this version, so the next can be sent as a patch.
    const needsTopic = willBePatched || (subscription.topic?.machines ?? 0) >= KEPT_MACHINES_MIN;
    if (!subscription.isNamed && !needsTopic) this.#remove(app, subscription);
  }

  /** Leaves all topics without telling the subscriber. */
  clear(): void {
    for (const subscription of this.#byApp.values()) {
      if (subscription.isNamed) this.#adjustNamedCounts(subscription, -1);
      subscription.leaveTopic();
    }
    this.#byApp.clear();
  }

  /** Subscriptions by name are counted both for each subscriber and for each topic. */
  #adjustNamedCounts(subscription: Subscription, by: 1 | -1): void {
    this.#namedCount += by;
    subscription.adjustTopicNamedCount(by);
  }

  #remove(app: string, subscription: Subscription): void {
    subscription.reset();
    this.#byApp.delete(app);
  }

  #refuse(app: string, failure: string): void {
    this.#subscriber.output.send(JSON.stringify({ app, failure }));
  }
}
