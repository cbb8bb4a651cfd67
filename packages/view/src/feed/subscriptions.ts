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
import type { PacedOutput } from "./paced-output.ts";
import type { AppFormat, FeedOptions } from "./source.ts";
import type { AppVersion, Topic, TopicReader } from "./topic.ts";
import type { Topics } from "./topics.ts";

export interface SubscriptionContext {
  readonly options: FeedOptions;
  readonly topics: Topics;
  readonly formatOf: (wantsRows: boolean) => AppFormat;
}

/** The subscriber first gets an app's whole state, and after that usually only patches. */
export interface Subscription {
  /**
   * - `records`: the subscriber has asked for this app by name, and wants only the endpoint columns.
   * - `rows`: it has asked by name, and wants whole rows.
   * - `unnamed`: it gets the app only because it subscribes to all apps.
   */
  kind: "records" | "rows" | "unnamed";
  /** The topic that was joined last. Joining waits until the app is first sent, so that subscribing stays cheap. */
  topic: Topic | undefined;
  /** The version that was sent last. */
  deliveredVersion: AppVersion | undefined;
  /** True while the subscriber is waiting for a reply. The app must then be sent even if it is unchanged. */
  mustSend: boolean;
}

/** An app of this size keeps even an unnamed subscription, so that its topic can time its updates for throttling. */
const KEPT_MACHINES_MIN = 200;

export class Subscriptions {
  readonly #context: SubscriptionContext;
  readonly #outbox: TopicReader;
  readonly #output: PacedOutput;
  /** The outbox's transfers, by app. */
  readonly #transfers: Map<string, unknown>;
  readonly #byApp = new Map<string, Subscription>();
  /** The number of apps that the subscriber has named. */
  #namedCount = 0;

  constructor(context: SubscriptionContext, outbox: TopicReader, output: PacedOutput, transfers: Map<string, unknown>) {
    this.#context = context;
    this.#outbox = outbox;
    this.#output = output;
    this.#transfers = transfers;
  }

  get wantsAllApps(): boolean {
    return this.#context.topics.listers.has(this.#outbox);
  }

  isNamed(app: string): boolean {
    return isNamed(this.#byApp.get(app));
  }

  get(app: string): Subscription | undefined {
    return this.#byApp.get(app);
  }

  getOrAdd(app: string): Subscription {
    const existing = this.#byApp.get(app);
    if (existing !== undefined) return existing;
    const added: Subscription = { kind: "unnamed", topic: undefined, deliveredVersion: undefined, mustSend: true };
    this.#byApp.set(app, added);
    return added;
  }

  follow(app: string, kind: "records" | "rows"): void {
    const { appsMax } = this.#context.options;
    const isNewlyNamed = !this.isNamed(app);
    if (isNewlyNamed && this.#namedCount >= appsMax)
      return this.#refuse(app, `${appsMax} apps are followed on this connection`);
    const subscription = this.getOrAdd(app);
    if (isNewlyNamed) this.#adjustNamedCounts(subscription, 1);
    subscription.kind = kind;
    subscription.mustSend = true; // The subscriber expects a reply, even if the app has not changed.
    this.#outbox.queueInitialState(app);
  }

  /** Ends the subscription by name. */
  drop(app: string): void {
    const subscription = this.#byApp.get(app);
    if (subscription === undefined || !isNamed(subscription)) return;
    this.#adjustNamedCounts(subscription, -1);
    subscription.kind = "unnamed";
    // A subscriber to all apps still gets this app. If it holds a copy, keep the subscription so that patches continue.
    if (this.wantsAllApps && this.#hasCopyAtSubscriber(app, subscription)) return;
    this.#remove(app, subscription);
  }

  setWantsAllApps(wantsAllApps: boolean): void {
    const { listers } = this.#context.topics;
    if (wantsAllApps === this.wantsAllApps) return;
    if (wantsAllApps) listers.add(this.#outbox);
    else listers.delete(this.#outbox);
    for (const [app, subscription] of this.#byApp) {
      // A `records` subscription gets whole rows while the subscriber wants all apps. Its format has therefore just
      // changed, and the app must be sent again.
      if (subscription.kind === "records") this.#outbox.queueInitialState(app);
      if (!isNamed(subscription)) this.#remove(app, subscription);
    }
  }

  /**
   * Joins and returns the app's topic for the format that the subscriber now needs. If this agent cannot supply the
   * app, it sends the subscriber a failure, and returns undefined.
   */
  joinTopic(app: string, subscription: Subscription): Topic | undefined {
    const { options, formatOf } = this.#context;
    const { kind, topic } = subscription;
    const wantsRows = kind !== "records" || this.wantsAllApps;
    const format = formatOf(wantsRows);
    if (topic?.format.key === format.key) return topic;
    try {
      options.source.hold?.(app, format, this.#outbox);
      return this.#switchTopic(app, subscription, format);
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
    if (!isNamed(subscription) && !needsTopic) this.#remove(app, subscription);
  }

  /** Leaves all topics without telling the subscriber. */
  clear(): void {
    for (const subscription of this.#byApp.values()) {
      if (isNamed(subscription)) this.#adjustNamedCounts(subscription, -1);
      this.#leaveTopic(subscription);
    }
    this.#byApp.clear();
  }

  /** Subscriptions by name are counted both for each subscriber and for each topic. */
  #adjustNamedCounts(subscription: Subscription, by: 1 | -1): void {
    this.#namedCount += by;
    if (subscription.topic !== undefined) subscription.topic.followers += by;
  }

  #remove(app: string, subscription: Subscription): void {
    this.#reset(app, subscription);
    this.#byApp.delete(app);
  }

  /** The next message then has the app's whole state. */
  #switchTopic(app: string, subscription: Subscription, format: AppFormat): Topic {
    this.#reset(app, subscription);
    const topic = this.#context.topics.join(app, format, this.#outbox);
    if (isNamed(subscription)) {
      if (subscription.topic !== undefined) subscription.topic.followers--;
      topic.followers++;
    }
    subscription.topic = topic;
    subscription.mustSend = true;
    return topic;
  }

  /** Tells the subscriber to discard its copy, if it has one, and leaves the topic. */
  #reset(app: string, subscription: Subscription): void {
    const hadCopy = this.#hasCopyAtSubscriber(app, subscription);
    this.#transfers.delete(app);
    if (hadCopy) this.#output.send(JSON.stringify({ forget: app }));
    subscription.deliveredVersion = undefined;
    this.#leaveTopic(subscription);
  }

  /** Whether the subscriber holds a version that can be patched, or the first pieces of a long message. */
  #hasCopyAtSubscriber(app: string, { deliveredVersion }: Subscription): boolean {
    return deliveredVersion?.isBase === true || this.#transfers.has(app);
  }

  /** Stops the topic's updates. It changes neither the subscription nor the count of `followers`. */
  #leaveTopic({ topic }: Subscription): void {
    if (topic === undefined) return;
    this.#context.topics.leave(topic, this.#outbox);
    this.#context.options.source.release?.(topic.app, topic.format, this.#outbox);
  }

  #refuse(app: string, failure: string): void {
    this.#output.send(JSON.stringify({ app, failure }));
  }
}

function isNamed(subscription: Subscription | undefined): boolean {
  return subscription !== undefined && subscription.kind !== "unnamed";
}
